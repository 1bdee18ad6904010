"""The amplification row: copies and bytes between servers for each message to a channel of 200 members.

Six gateways serve one workspace. With Redis, all of them subscribe to the workspace's topic. Waggle sends a message
only to the gateways that have a member of its channel. Valkey stands in for Redis, and needs micromamba.
"""

import contextlib
import re
import socket
import time
import urllib.request
from collections import Counter

import machine
import servers
from node import PLAIN, Cluster, Town, write_lines
from rows import Samples, rounded
from subjects import connect

GATEWAYS = 6
MEMBERS = 200
# The size of the frame that a client receives for one of the load program's posts.
FRAME_BYTES = 227
POSTS_PER_SECOND = 100


def command(*words: bytes) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def read_until(connection: socket.socket, marker: bytes) -> int:
    """Reads up to a marker that ends the server's output, and returns the number of bytes."""
    received = b""
    while not received.endswith(marker):
        chunk = connection.recv(65536)
        if not chunk:
            raise RuntimeError("Redis closed the connection")
        received += chunk
    return len(received)


def on_redis(posts: int) -> dict[str, float]:
    topic, copies, total = b"T0000000001", 0, 0
    with servers.valkey() as (_, port), contextlib.ExitStack() as stack:
        publisher, *gateways = (stack.enter_context(connect(port)) for _ in range(GATEWAYS + 1))
        for gateway in gateways:
            gateway.sendall(command(b"SUBSCRIBE", topic))
            read_until(gateway, b":1\r\n")
        publish = command(b"PUBLISH", topic, b"." * (FRAME_BYTES - 1) + b"!")
        for _ in range(posts):
            publisher.sendall(publish)
            total += len(publish) + read_until(publisher, b"\r\n")
            for gateway in gateways:
                total += read_until(gateway, b"!\r\n")
                copies += 1
    return {"copies": copies / posts, "bytes": total / posts}


def traffic(cluster: Cluster) -> Counter:
    """Returns the event copies and the bytes of each kind that all processes have sent to each other."""
    totals: Counter = Counter()
    for port in [*cluster.gateways.values(), cluster.store]:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as reply:
            page = reply.read().decode()
        totals["copies"] += sum(map(float, re.findall(r"^waggle_cell_event_copies_total\S* (\S+)", page, re.M)))
        for kind, value in re.findall(r'^waggle_cell_bytes_total\S*kind="(\w+)"\S* (\S+)', page, re.M):
            totals[f"{kind}_bytes"] += float(value)
    return totals


def on_waggle(cluster: Cluster, town: Town, gateways: int, posts: int) -> dict[str, float]:
    """The members connect to this many gateways. One other user of the workspace connects to each gateway."""
    ports = list(cluster.gateways.values())
    with contextlib.ExitStack() as stack:
        for port in ports:
            stack.enter_context(machine.Watch(port, 1, town.hellos(users=[MEMBERS]), core=None))
        watches = []
        for number, port in enumerate(ports[:gateways]):
            users = range(number, MEMBERS, gateways)
            watches.append(stack.enter_context(machine.Watch(port, len(users), town.hellos(users=users), core=None)))
        time.sleep(2)
        before, channels = traffic(cluster), write_lines("channels.txt", town.channels)
        machine.post(ports[0], 1, town.hellos(manual=True), channels, 1, POSTS_PER_SECOND, posts, core=None)
        if machine.deliveries(machine.settle(watches, posts * MEMBERS)) != posts * MEMBERS:
            raise RuntimeError("not all posts were delivered")
        return {name: value / posts for name, value in (traffic(cluster) - before).items()}


def amplification(repeats: int, scale: float) -> Samples:
    samples, posts = Samples("amplification"), int(300 * scale)
    for _ in range(repeats):
        results = {"redis": on_redis(posts)}
        with Cluster(GATEWAYS, settings=PLAIN) as cluster:
            town = Town(cluster, MEMBERS + 1, [range(MEMBERS)])
            # A gateway keeps its subscription for a while, so the number of gateways only grows.
            results |= {f"waggle_on_{count}": on_waggle(cluster, town, count, posts) for count in (2, GATEWAYS)}
        for name, figures in results.items():
            samples.add(**{f"{name}_{figure}": value for figure, value in rounded(figures, 1).items()})
    return samples


ROWS = {"amplification": amplification}
