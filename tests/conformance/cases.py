"""Runs Autobahn's WebSocket cases against an echo server, and prints one JSON line per case.

Usage: cases.py URL [EXCLUDED_CASES...]
"""

import asyncio
import json
import os
import sys

from kosoku import FailureError, run_fuzzingclient

# Many cases wait for a second, so they run side by side.
CONCURRENCY = 8


async def main(url: str, excluded: list[str]) -> None:
    try:
        results = await run_fuzzingclient(url, None, excluded, concurrency=CONCURRENCY)
    except FailureError as failure:
        results = failure.results
    for result in results:
        verdict = {
            "case": result.case_id,
            "messages": result.behavior.value,
            "close": result.behavior_close.value,
            "why": f"{result.result} {result.result_close}",
        }
        print(json.dumps(verdict))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2:]))
    # kosoku 0.1.0 sometimes aborts the process while the interpreter shuts down, so the shutdown is skipped.
    sys.stdout.flush()
    os._exit(0)
