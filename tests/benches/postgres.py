"""PostgreSQL: the working day, and ten minutes of posts into a growing history."""

import contextlib
import http.client
import json
import statistics
import subprocess
import time
from pathlib import Path

import machine
import workday
from deployment import on_database, store_counts
from node import Node, Town
from office import SETTINGS, Seed
from rows import Samples, rounded
from scale import post_all
from servers import SCRIPTS
from subjects import UNINDEXED

GROWTH_SECONDS, LONG_HISTORY = 600, 1_000_000
# Each round of the growth posts this many messages to the long channel, and one to each of the other channels.
ROUND_POSTS, OTHER_CHANNELS = 5000, 500
PAGE_MESSAGES, PAGE_READS = 100, 200


class Postgres:
    """One server without a standby, with the default settings."""

    def __enter__(self) -> "Postgres":
        command = [SCRIPTS / "postgres/postgres.sh", "serve"]
        self.script = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        port, data = self.script.stdout.readline().split()
        self.pid = int(Path(data, "postmaster.pid").read_text().split()[0])
        self.url = f"postgres://waggle:test-password@127.0.0.1:{port}/waggle"
        return self

    def __exit__(self, *_: object) -> None:
        self.script.communicate()

    def sql(self, statement: str) -> str:
        return subprocess.check_output(["psql", "-qAtX", self.url, "-c", statement], text=True)

    def cpu_s(self) -> float:
        """Counts all of the server's processes, including those that have ended."""
        ended = Path(f"/proc/{self.pid}/stat").read_text().rsplit(")", 1)[1].split()[13:15]
        total = machine.cpu_s(self.pid) + sum(map(int, ended)) / machine.TICKS
        for child in subprocess.check_output(["pgrep", "-P", str(self.pid)]).split():
            with contextlib.suppress(OSError):
                total += machine.cpu_s(int(child))
        return total

    def table_bytes(self, table: str) -> int:
        return int(self.sql(f"SELECT pg_total_relation_size('waggle.{table}')"))

    def stored_bytes(self) -> int:
        """Returns the size of the tables and their indexes, as they are."""
        return sum(map(self.table_bytes, ("head", "state", "history")))


def day(repeats: int, scale: float) -> Samples:
    samples, seed = Samples("workday-postgres"), Seed(workday.DATABASE_SCALE * scale)
    with Postgres() as server, on_database(seed, server, server.url) as deployment:
        # The upkeep after a restore is no part of the day.
        server.sql("VACUUM ANALYZE waggle.head, waggle.state, waggle.history")
        return workday.measure_database(samples, deployment, server.stored_bytes, repeats)


def page_ms(connection: http.client.HTTPConnection, town: Town) -> float:
    began, path = time.monotonic(), f"/api/conversations.history?channel={town.channels[0]}&limit={PAGE_MESSAGES}"
    # With an upper bound, the page comes from the store.
    connection.request("GET", f"{path}&latest=9999999999", headers={"Authorization": f"Bearer {town.tokens[0]}"})
    if len(json.load(connection.getresponse())["messages"]) != PAGE_MESSAGES:
        raise RuntimeError("the page is not full")
    return 1000 * (time.monotonic() - began)


def growth(repeats: int, scale: float) -> Samples:
    """The size of the heads' table under updates, and the newest page of a long history without the node's cache."""
    samples, rounds, sizes = Samples("postgres-growth"), max(2, int(LONG_HISTORY * scale) // ROUND_POSTS), []
    settings = SETTINGS | UNINDEXED
    with Postgres() as server, Node(None, settings | {"postgres.url": server.url}) as node:
        long, new = (Town(node, 1, [[0]], name=name) for name in ("long", "new"))
        others, began = Town(node, OTHER_CHANNELS, [[user] for user in range(OTHER_CHANNELS)]), time.monotonic()
        for done in range(1, rounds + 1):
            post_all(node, long, ROUND_POSTS, window=32)
            post_all(node, others, OTHER_CHANNELS)
            sizes.append(server.table_bytes("head") / 1024)
            time.sleep(max(0, began + GROWTH_SECONDS * scale * done / rounds - time.monotonic()))
        updates = int(server.sql("SELECT n_tup_upd FROM pg_stat_user_tables WHERE relname = 'head'"))
        samples.add(seconds=round(time.monotonic() - began), head_updates=updates, head_first_kib=sizes[0])
        samples.add(head_half_kib=sizes[rounds // 2], head_last_kib=sizes[-1])
        post_all(node, new, 2 * PAGE_MESSAGES)
        connection = http.client.HTTPConnection("127.0.0.1", node.port)
        for _ in range(repeats):
            before = store_counts([node.port])["statements_read"]
            times = [(page_ms(connection, long), page_ms(connection, new)) for _ in range(PAGE_READS)]
            if store_counts([node.port])["statements_read"] - before < 2 * PAGE_READS:
                raise RuntimeError("the pages came from a cache")
            long_ms, new_ms = map(statistics.median, zip(*times, strict=True))
            samples.add(**rounded({"long_page_ms": long_ms, "new_page_ms": new_ms}))
    return samples


ROWS = {"workday-postgres": day, "postgres-growth": growth}
