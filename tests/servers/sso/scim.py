"""Runs all checks of scim2-tester. Prints the number that passed, and every other result."""

import json
import sys

from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import Status, check_server

url, token = sys.argv[1:]
client = Client(base_url=url, headers={"Authorization": f"Bearer {token}"}, timeout=60, trust_env=False)
results = check_server(SyncSCIMClient(client), seed=1)
passed = (Status.SUCCESS, Status.COMPLIANT)
others = [f"{one.status.name} {one.title}: {one.reason}" for one in results if one.status not in passed]
print(json.dumps({"passed": len(results) - len(others), "others": others}, indent=1))
