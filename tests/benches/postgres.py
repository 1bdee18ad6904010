"""PostgreSQL: the working day, also beside an open snapshot, and saturated posts.

`WORKDAY_SNAPSHOT_SECONDS` is the time for which the day runs with an open snapshot. The default is 600.
"""

import contextlib
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import machine
import programs
import workday
from deployment import BUILDS, CURRENT, Deployment, on_database, restored
from node import Node, Town
from office import DAY, Seed, admin
from rows import Samples, wait_until_quiet
from scale import post_all
from servers import SCRIPTS

SPEEDS = {"busy": workday.BUSY_SPEED, "peak": 3 * workday.BUSY_SPEED}
SNAPSHOT_SECONDS = float(os.environ.get("WORKDAY_SNAPSHOT_SECONDS", "600"))
SATURATING_SENDERS, SATURATING_POSTS = 32, 16_000
FUNCTIONS = "SELECT pg_get_functiondef(oid) || ';' FROM pg_proc WHERE pronamespace = 'waggle'::regnamespace"


class Postgres:
    """One server without a standby, with the default settings."""

    def __enter__(self) -> Postgres:
        command = [SCRIPTS / "postgres/postgres.sh", "serve"]
        self.script = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        port, data = self.script.stdout.readline().split()
        self.pid = int(Path(data, "postmaster.pid").read_text().split()[0])
        self.url = f"postgres://waggle:test-password@127.0.0.1:{port}/waggle"
        return self

    def __exit__(self, *_: object) -> None:
        self.script.communicate()

    def sql(self, statement: str, user: str = "waggle") -> str:
        return subprocess.check_output(["psql", "-qAtX", f"{self.url}?user={user}", "-c", statement], text=True)

    @contextlib.contextmanager
    def snapshot(self) -> Iterator[None]:
        """Keeps a snapshot open, as a backup does."""
        with subprocess.Popen(["psql", "-qAtX", self.url], stdin=subprocess.PIPE, text=True) as client:
            print("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM waggle.store;", file=client.stdin, flush=True)
            yield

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


def add_old_logs(server: Postgres) -> None:
    # The program would leave its own functions to a baseline.
    functions = server.sql(FUNCTIONS)
    programs.output("WAGGLE_OLD_LOGS", server.url)
    server.sql(functions)
    # This upkeep is no part of the day.
    server.sql("VACUUM ANALYZE waggle.head, waggle.state, waggle.history")
    server.sql("CHECKPOINT", "postgres")


def measure_snapshot(samples: Samples, server: Postgres, deployment: Deployment, repeats: int) -> None:
    """Measures the busy day at the end of a long snapshot, and again without it."""
    deployment.pace(DAY, workday.BUSY_SPEED)
    with server.snapshot():
        print("# a snapshot is open", flush=True)
        time.sleep(SNAPSHOT_SECONDS)
        for _ in range(repeats):
            workday.add(samples, "snapshot.", deployment.sample(workday.SECONDS))
    time.sleep(workday.SECONDS)
    for _ in range(repeats):
        workday.add(samples, "after_snapshot.", deployment.sample(workday.SECONDS))
    deployment.finish()


def measure_saturated(samples: Samples, prefix: str, node: Node, repeats: int) -> None:
    members = [[user] for user in range(SATURATING_SENDERS)]
    town = Town(node, SATURATING_SENDERS, members, name=f"saturated{len(prefix)}")
    for _ in range(repeats):
        began = time.monotonic()
        post_all(node, town, SATURATING_POSTS)
        workday.add(samples, prefix, {"saturated_per_s": SATURATING_POSTS / (time.monotonic() - began)})
        wait_until_quiet(node)


def day(repeats: int, scale: float) -> Samples:
    """A baseline creates the schema and is measured first. This build then migrates it."""
    samples, seed = Samples("workday-postgres"), Seed(workday.DATABASE_SCALE * scale)
    with Postgres() as server, restored(seed, server.url, BUILDS[-1]) as data:
        add_old_logs(server)
        for build in BUILDS[1:]:
            with on_database(seed, server, server.url, data, build) as deployment:
                deployment.warm_up(workday.SECONDS)
                workday.measure_rates(samples, build.prefix, deployment, SPEEDS, repeats)
                deployment.finish()
                measure_saturated(samples, build.prefix, deployment.server, repeats)
            server.sql("UPDATE waggle.writer SET seen = seen - interval '1 min'")
        admin(CURRENT.binary, "store", "migrate", "--store", server.url)
        with on_database(seed, server, server.url, data) as deployment:
            workday.measure_database(samples, deployment, server.stored_bytes, SPEEDS, repeats)
            measure_saturated(samples, "", deployment.server, repeats)
            measure_snapshot(samples, server, deployment, repeats)
    return samples


ROWS = {"workday-postgres": day}
