"""The search row: query latency at two sizes of the index, the index's lag under load, and its cost to posts."""

import http.client
import itertools
import json
import random
import re
import statistics
import subprocess
import tempfile
import threading
import time
import urllib.parse
import zipfile
from pathlib import Path

import latency
import machine
from node import PLAIN, Node, Operator, Town, write_lines
from rows import Samples, restarts, rounded, under_load

BEGAN_S = 1_600_000_000
CHANNELS = 20
USERS = 50
VOCABULARY = [f"w{number}q" for number in range(50_000)]
# Zipf's law. The most frequent word is in about two thirds of the messages.
WEIGHTS = list(itertools.accumulate(1 / rank for rank in range(1, len(VOCABULARY) + 1)))
WORDS_PER_MESSAGE = 12
# After this many queries, one asks for the commonest word.
QUERIES = 50
POSTS_PER_SECOND = 1000


def words(rng: random.Random, count: int) -> list[str]:
    return rng.choices(VOCABULARY, cum_weights=WEIGHTS, k=count)


def write_archive(path: str, first: int, end: int) -> None:
    """Writes an export with the messages of these numbers, one a minute."""
    rng, users = random.Random(first), [f"U0USER{number:04}" for number in range(USERS)]
    channels = [{"id": f"C0CHAN{n:04}", "name": f"c{n}", "created": BEGAN_S, "members": users} for n in range(CHANNELS)]
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("users.json", json.dumps([{"id": user, "name": user.lower()} for user in users]))
        archive.writestr("channels.json", json.dumps(channels))
        for channel in range(CHANNELS):
            times = range(BEGAN_S + 60 * (first + channel + 1), BEGAN_S + 60 * (end + 1), 60 * CHANNELS)
            for day, seconds in itertools.groupby(times, lambda at: time.strftime("%Y-%m-%d", time.gmtime(at))):
                texts = ((at, " ".join(words(rng, WORDS_PER_MESSAGE))) for at in seconds)
                messages = [
                    {"type": "message", "ts": f"{at}.000001", "user": rng.choice(users), "text": text}
                    for at, text in texts
                ]
                archive.writestr(f"c{channel}/{day}.json", json.dumps(messages))


def status(operator: Operator) -> dict:
    return operator.ask("search.status")["nodes"][0]


def timed_import(node: Node, archive: str) -> float:
    """Imports the archive into the workspace `bench`, and returns the seconds that it took."""
    began = time.monotonic()
    command = [machine.WAGGLE, "admin", "--json", "--node", node.operator, "import", archive, "--workspace", "bench"]
    subprocess.run(command, check=True, capture_output=True)
    return time.monotonic() - began


def wait_until_indexed(operator: Operator) -> None:
    deadline = time.monotonic() + machine.STEP_S
    while status(operator)["state"] != "current":
        if time.monotonic() > deadline:
            raise RuntimeError(f"indexing did not finish: {status(operator)}")
        time.sleep(0.1)


def query(rng: random.Random) -> dict[str, str]:
    """Returns one of five kinds of query. Its words are as frequent as in messages, without the 100 commonest."""
    one, two = itertools.islice((word for word in words(rng, 60) if int(word[1:-1]) >= 100), 2)
    kinds = [one, f"{one} {two}", f'"{one} {two}"', f"{one[:4]}*", f"{one} in:c3 from:u0user0007"]
    return {"query": rng.choice(kinds), "sort": rng.choice(["score", "timestamp"])}


def latencies_ms(port: int, token: str, queries: list[dict[str, str]]) -> list[float]:
    connection, took = http.client.HTTPConnection("127.0.0.1", port), []
    for arguments in queries:
        began = time.monotonic()
        path = f"/api/search.messages?{urllib.parse.urlencode(arguments)}"
        connection.request("GET", path, headers={"Authorization": f"Bearer {token}"})
        body = connection.getresponse().read()
        took.append(1e3 * (time.monotonic() - began))
        reply = json.loads(body)
        if not reply["ok"] or "warning" in reply:
            raise RuntimeError(f"{arguments}: {reply}")
    return took


def query_sample(node: Node, token: str, rng: random.Random, seconds: int) -> dict[str, float]:
    meter, end = machine.Meter(node), time.monotonic() + seconds
    took, commonest = [], []
    while time.monotonic() < end:
        took += latencies_ms(node.port, token, [query(rng) for _ in range(QUERIES)])
        commonest += latencies_ms(node.port, token, [{"query": VOCABULARY[0]}])

    took.sort()
    return {
        "p50_ms": took[len(took) // 2],
        "p99_ms": took[len(took) * 99 // 100],
        "commonest_ms": statistics.median(commonest),
        "foreign_core": meter.stop()["foreign_core"],
    }


def heap_mib(pid: int) -> float:
    return int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


def measure_queries(samples: Samples, repeats: int, scale: float) -> None:
    with tempfile.TemporaryDirectory(dir=machine.OUT) as folder, Node(None, PLAIN, f"{folder}/data") as node:
        operator, path, first = Operator(node.operator), f"{folder}/in.zip", 0
        samples.add(new_rss_mib=machine.rss_kib(node.pid) >> 10)
        operator.ask("workspace.create", name="bench")
        for name, size in [("small", 100_000), ("large", 1_000_000)]:
            end = int(size * scale) // CHANNELS * CHANNELS
            write_archive(path, first, end)
            Operator(node.operator).ask("search.pause")
            import_s = timed_import(node, path)
            import_per_s = (end - first) / import_s
            first = end
            operator, began, before_mib = Operator(node.operator), time.monotonic(), heap_mib(node.pid)
            operator.ask("search.resume")
            wait_until_indexed(operator)
            figures = {"index_s": time.monotonic() - began, "heap_growth_mib": heap_mib(node.pid) - before_mib}
            figures |= {"import_per_s": import_per_s, "rss_mib": machine.rss_kib(node.pid) / 1024}
            figures["messages"] = status(operator)["messages"]
            samples.add(**{f"{name}_{key}": value for key, value in rounded(figures).items()})
            token = operator.ask("token.create", workspace="bench", user="u0user0001")["token"]
            for seed in range(repeats):
                figures = query_sample(node, token, random.Random(seed), latency.seconds(scale))
                samples.add(**{f"{name}_{key}": value for key, value in rounded(figures).items()})
        town = Town(node, 100, [[user] for user in range(100)], name="load")
        load = town.hellos(manual=True), write_lines("channels.txt", town.channels)
        under_load(node, *load)
        restarts(samples, repeats, node.data, *load)


def sample_lag(operator: Operator, lags: list[int], is_done: threading.Event) -> None:
    while not is_done.wait(0.05):
        lags.append(status(operator)["lag_ms"])


def measure_posts(samples: Samples, repeats: int, scale: float, is_indexed: bool) -> None:
    with Node(None, {**PLAIN, "search.enabled": str(is_indexed).lower()}) as node:
        town = Town(node, 32, [range(32)] * CHANNELS)
        channels, hellos = write_lines("channels.txt", town.channels * 2), town.hellos(manual=True)
        count, name = POSTS_PER_SECOND * latency.seconds(scale), "indexed" if is_indexed else "plain"
        for _ in range(repeats):
            lags: list[int] = []
            is_done, meter = threading.Event(), machine.Meter(node)
            sampler = threading.Thread(target=sample_lag, args=(Operator(node.operator), lags, is_done))
            if is_indexed:
                sampler.start()
            try:
                sent = machine.post(node.port, 32, hellos, channels, 8, POSTS_PER_SECOND, count, core=None)
            finally:
                is_done.set()
            figures = {"ack_p50_ms": sent["p50_ms"], "ack_p99_ms": sent["p99_ms"], "refused": sent["refused"]}
            used = meter.stop()
            figures |= {"cpu_us_a_post": 1e6 * used["server_cpu_s"] / count, "foreign_core": used["foreign_core"]}
            if is_indexed:
                sampler.join()
                figures["lag_max_ms"] = max(lags, default=0)
            samples.add(**{f"{name}_{key}": value for key, value in rounded(figures).items()})


def search(repeats: int, scale: float) -> Samples:
    """Queries over 100,000 and 1,000,000 messages, and 1,000 posts a second with and without the index."""
    samples = Samples("search")
    measure_posts(samples, repeats, scale, is_indexed=False)
    measure_posts(samples, repeats, scale, is_indexed=True)
    measure_queries(samples, repeats, scale)
    return samples


ROWS = {"search": search}
