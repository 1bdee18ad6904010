"""A client of the native protocol: prints what is said in a channel from its first message on, and comes back from its
cursor wherever it is let in.

    listen.py NAME TOKEN CHANNEL ws://127.0.0.1:8065/connect
"""

import contextlib
import json
import random
import sys
import time

from websockets.exceptions import WebSocketException
from websockets.sync.client import connect

# Whoever is not let in comes back later each time, and nobody at the same moment as all others. Seconds.
FIRST_S = 1
LONGEST_S = 30
JITTER = 0.5


def listen(name, token, channel, url, heard):
    """Lives as long as the connection; answers with the seq of the last event that it heard, and the kind of frame that
    it ended with: `welcome` where it was let in, `go_away` where it was told to move."""
    last = None
    headers = {"Authorization": f"Bearer {token}"}
    with contextlib.suppress(OSError, WebSocketException):
        with connect(url, subprotocols=["waggle.v1.json"], additional_headers=headers) as socket:
            hello = {"cursors": [{"channel": channel, "seq": heard}]}
            socket.send(json.dumps({"id": "1", "hello": hello}))
            for frame in map(json.loads, socket):
                if "welcome" in frame:
                    last = "welcome"
                    print(f"{name} listens at {frame['welcome']['node']}", flush=True)
                if "goAway" in frame:
                    last = "go_away"  # the server closes the connection at this client's turn
                if frame.get("deliver", {}).get("channel") != channel:
                    continue
                for event in frame["deliver"]["events"]:
                    heard = event["seq"]
                    if "posted" in event:
                        print(f"{name} hears: {event['posted']['content']['text']}", flush=True)
    return heard, last


if __name__ == "__main__":
    heard, wait_s = 0, FIRST_S
    while True:
        heard, last = listen(*sys.argv[1:], heard)
        wait_s = FIRST_S if last else min(2 * wait_s, LONGEST_S)
        if last != "go_away":
            time.sleep(wait_s * random.uniform(1, 1 + JITTER))
