"""Large photos, long messages and searches on a node with little memory, and a job that kills its node."""

import contextlib
import json
import os
import pathlib
import re
import socketserver
import struct
import threading
import unittest
import zlib
from concurrent.futures import ThreadPoolExecutor

from hosting import Hosted, HostingTest, fetch
from slack_sdk import WebClient
from test_apps import until

MIB = 1 << 20
LIMIT_BYTES = 256 * MIB
# The file of a group's limit and the mount point, by the controllers that /proc/self/cgroup names.
CONTROL_GROUPS = {"memory": ("memory.limit_in_bytes", "/sys/fs/cgroup/memory"), "": ("memory.max", "/sys/fs/cgroup")}


def png(width: int, height: int, shade: int = 0) -> bytes:
    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    packer = zlib.compressobj(1)
    row = b"\0" + bytes([200, 20, shade]) * width
    pixels = b"".join(packer.compress(row) for _ in range(height)) + packer.flush()
    head = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", pixels) + chunk(b"IEND", b"")


class LimitedTest(HostingTest):
    settings: tuple[str, ...] = ()

    def setUp(self) -> None:
        """Starts a node that is killed above the limit: by a thread, and also by the kernel if it can."""
        group = self.create_control_group()
        self.server = self.node(f"node.memory_bytes={LIMIT_BYTES * 7 // 8}", "actors.api_rate_factor=0", *self.settings)
        if group:
            (group / "cgroup.procs").write_text(str(self.server.process.pid))
        is_over = threading.Event()
        self.addCleanup(is_over.set)
        threading.Thread(target=self.enforce_limit, args=[is_over], daemon=True).start()
        self.web = self.server.client("admin")
        self.channel = self.web.chat_postMessage(channel="general", text="first")["channel"]

    def create_control_group(self) -> pathlib.Path | None:
        for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, own = line.split(":", 2)
            if controllers in CONTROL_GROUPS:
                file, mount = CONTROL_GROUPS[controllers]
                group = pathlib.Path(mount + own, f"waggle-test-{os.getpid()}")
                with contextlib.suppress(OSError):
                    group.mkdir()
                    self.addCleanup(group.rmdir)
                    with (group / file).open("r+") as limit:
                        limit.write(str(LIMIT_BYTES))
                    return group
        return None

    def enforce_limit(self, is_over: threading.Event) -> None:
        status = pathlib.Path(f"/proc/{self.server.process.pid}/status")
        with contextlib.suppress(OSError):
            while not is_over.wait(0.01) and (held := re.search(r"RssAnon:\s*(\d+)", status.read_text())):
                if int(held[1]) * 1024 > LIMIT_BYTES:
                    self.server.process.kill()


class SmallNode(LimitedTest):
    def upload(self, image: bytes) -> dict:
        file = self.web.files_upload_v2(channel=self.channel, filename="photo.png", content=image)["file"]["id"]
        return self.web.files_info(file=file)["file"]

    def test_photos_that_fit_only_one_at_a_time_or_not_at_all(self) -> None:
        sizes = [(8000, 6000)] * 3 + [(4000, 3000)] * 3
        with ThreadPoolExecutor(len(sizes)) as pool:
            files = list(pool.map(lambda numbered: self.upload(png(*numbered[1], numbered[0])), enumerate(sizes)))
        for file in files[3:]:
            until(lambda id=file["id"]: "thumb_360" in self.web.files_info(file=id)["file"], "a thumbnail")
        for file in files:
            self.assertEqual(self.web.files_info(file=file["id"])["file"]["size"], file["size"])
        self.assertIsNone(self.server.process.poll())

    def test_a_burst_of_long_messages_is_slowed_and_loses_none(self) -> None:
        headers = {"Authorization": f"Bearer {self.web.token}", "Content-Type": "application/json; charset=utf-8"}
        blocks = [{"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": []}]}]
        blocks[0]["elements"][0]["elements"] = [{"type": "text", "text": "a"}] * 4000
        body = json.dumps({"channel": self.channel, "text": "long " * 7800, "blocks": blocks})

        def post(_: int) -> str:
            return json.loads(fetch(f"{self.server.api_url}chat.postMessage", body, headers).text).get("error", "ok")

        with ThreadPoolExecutor(100) as pool:
            outcomes = list(pool.map(post, range(300)))
        self.assertLessEqual(set(outcomes), {"ok", "ratelimited"})
        self.assertGreater(outcomes.count("ok"), 0)
        pages = self.web.conversations_history(channel=self.channel)
        stored = [message for page in pages for message in page["messages"] if message["text"].startswith("long")]
        self.assertEqual(len(stored), outcomes.count("ok"))


class SmallNodeWithoutIndex(LimitedTest):
    # A search over cached pages keeps its thread, so only a machine with many threads runs many at once.
    settings = ("search.enabled=false", "node.workers=32", "node.shards=32")

    def test_searches_that_read_the_store_take_turns(self) -> None:
        # The documents of these messages take about 25 MiB in each search that holds them all.
        for _ in range(100):
            self.web.chat_postMessage(channel=self.channel, text="notes " * 2500)
        url = f"{self.server.api_url}search.messages"
        headers = {"Authorization": f"Bearer {self.web.token}", "Content-Type": "application/x-www-form-urlencoded"}

        def search(_: int) -> int | str:
            reply = json.loads(fetch(url, "query=note&count=1", headers).text)
            return reply.get("error") or reply["messages"]["total"]

        with ThreadPoolExecutor(60) as pool:
            outcomes = list(pool.map(search, range(60)))
        self.assertLessEqual(set(outcomes), {100, "ratelimited"})
        self.assertEqual(search(0), 100)


class Scanner(socketserver.ThreadingTCPServer):
    """A virus scanner that finds every file clean, unless it kills the node during a scan."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Scan)
        self.victim: Hosted | None = None
        self.may_kill = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Scan(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        is_scan = b"INSTREAM" in b"".join(iter(lambda: self.rfile.read(1) or b"\0", b"\0"))
        content = b""
        while is_scan and (size := int.from_bytes(self.rfile.read(4), "big")):
            content += self.rfile.read(size)
        if content == b"fatal" and self.server.victim:
            self.server.may_kill.wait()
            self.server.may_kill.clear()
            self.server.victim.process.kill()
        else:
            self.wfile.write(b"stream: OK\0" if is_scan else b"PONG\0")


class FatalJob(HostingTest):
    def test_a_job_that_has_killed_its_node_twice_is_set_aside(self) -> None:
        scanner = self.enterContext(Scanner())
        self.addCleanup(scanner.shutdown)
        setting = f"files.scanner=127.0.0.1:{scanner.server_address[1]}"
        node = scanner.victim = self.node(setting)
        web = node.client("admin")
        channel = web.chat_postMessage(channel="general", text="first")["channel"]

        def upload(content: str) -> str:
            return web.files_upload_v2(channel=channel, filename="a.bin", content=content)["file"]["id"]

        fatal = upload("fatal")
        for _ in range(2):
            scanner.may_kill.set()
            until(lambda: node.process.poll() is not None, "the node's death")
            node.process.stdout.close()
            node.start("--set", setting)
        node.until_logged("set a file's job aside")

        self.assert_finding(node.doctor()["files"], "warning", fatal)
        self.assertIn("\nwaggle_jobs_set_aside 1\n", fetch(f"{node.base_url}metrics").text)
        self.assertEqual(download(web, fatal), "file_scan_pending")
        other = upload("harmless")
        until(lambda: download(web, other) == "harmless", "the scan of another file")

        scanner.victim = None
        self.assertEqual(json.loads(node.cluster("retry-jobs", "--json"))["retried"], 1)
        until(lambda: download(web, fatal) == "fatal", "the scan after the retry")
        self.assertNotIn("set aside", node.cluster("health"))


def download(web: WebClient, file: str) -> str:
    """Returns a file's content, or the error."""
    url = web.files_info(file=file)["file"]["url_private"]
    response = fetch(url, headers={"Authorization": f"Bearer {web.token}"})
    return response.text if response.status == 200 else json.loads(response.text)["error"]


if __name__ == "__main__":
    unittest.main()
