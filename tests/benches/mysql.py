"""MySQL and Vitess: the working day, beside PostgreSQL on the same machine."""

import statistics
import subprocess
from pathlib import Path

import machine
import workday
from deployment import on_database, restored
from office import Seed
from postgres import Postgres
from rows import Samples
from servers import SCRIPTS

SPEEDS = {"busy": workday.BUSY_SPEED}
PAGE_BYTES = 16 * 1024


class MySql:
    """One server without a replica, which flushes each commit and its binary log."""

    script_name = "mysql.sh"
    login = "waggle:test-password"

    def __enter__(self) -> MySql:
        command = [SCRIPTS / "mysql" / self.script_name, "serve"]
        self.script = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.port, folder = self.script.stdout.readline().split()
        self.pids = [int(file.read_text()) for file in Path(folder).glob("*.pid") if not file.stem.isdigit()]
        # PostgreSQL is measured without TLS too.
        self.url = f"mysql://{self.login}@127.0.0.1:{self.port}/waggle?ssl-mode=DISABLED"
        return self

    def __exit__(self, *_: object) -> None:
        self.script.communicate()

    def cpu_s(self) -> float:
        return sum(map(machine.cpu_s, self.pids))

    def stored_bytes(self) -> int:
        """Returns the size of the pages that hold rows. The table's file grows in far larger steps."""
        pages = "SELECT stat_value FROM mysql.innodb_index_stats WHERE table_name = 'waggle_rows'"
        script = f"ANALYZE TABLE waggle.waggle_rows; {pages} AND stat_name = 'n_leaf_pages'"
        command = [SCRIPTS / "mysql/mysql.sh", "client", self.port, "mysql", "--execute", script]
        return PAGE_BYTES * int(subprocess.check_output(command).split()[-1])


class Vitess(MySql):
    """Two shards without replicas. Its CPU time is that of vtgate, vtctld, etcd, and each vttablet and MySQL."""

    script_name = "vitess.sh"
    login = "waggle"


def measure(samples: Samples, prefix: str, server: MySql | Postgres, seed: Seed, repeats: int) -> None:
    with server, restored(seed, server.url) as data, on_database(seed, server, server.url, data) as deployment:
        own = Samples(samples.row)
        if isinstance(server, Vitess):
            deployment.warm_up(workday.SECONDS)
            workday.measure_rates(own, "", deployment, SPEEDS, repeats)
        else:
            workday.measure_database(own, deployment, server.stored_bytes, SPEEDS, repeats)
    for name, values in own.items():
        samples[f"{prefix}{name}"] = values


def on_mysql(repeats: int, scale: float) -> Samples:
    """The planner takes MySQL's costs as multiples of PostgreSQL's."""
    samples = Samples("workday-mysql")
    seed = Seed(workday.DATABASE_SCALE * scale)
    measure(samples, "postgres.", Postgres(), seed, repeats)
    measure(samples, "", MySql(), seed, repeats)

    def factor(figure: str) -> float:
        return statistics.median(samples[figure]) / statistics.median(samples[f"postgres.{figure}"])

    samples.add(cpu_factor=round(factor("busy.database_us"), 3), bytes_factor=round(factor("day.stored_bytes"), 3))
    return samples


def on_vitess(repeats: int, scale: float) -> Samples:
    samples = Samples("workday-vitess")
    measure(samples, "", Vitess(), Seed(workday.DATABASE_SCALE * scale), repeats)
    return samples


ROWS = {"workday-mysql": on_mysql, "workday-vitess": on_vitess}
