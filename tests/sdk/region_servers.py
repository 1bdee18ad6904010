"""Two storing regions with the programs around them: a load balancer, S3, OpenSearch, Kafka and backups.

`tests/run nightly regions` runs this file.
"""

import contextlib
import os
import pathlib
import queue
import re
import signal
import socket
import subprocess
import tempfile
import urllib.parse
import urllib.request

from machines import wait_for
from node import STEP_MAX_S, binary
from slack_sdk.rtm_v2 import RTMClient
from slack_sdk.socket_mode.builtin import SocketModeClient
from slack_sdk.socket_mode.request import SocketModeRequest
from slack_sdk.socket_mode.response import SocketModeResponse
from slack_sdk.webhook import WebhookClient
from storing_regions import REGIONS, SETTINGS, WORKSPACE, Region, Regions
from test_apps import make

TOP = pathlib.Path(__file__).resolve().parents[2]
SERVERS = TOP / "tests/servers"
LISTENER = {
    "display_information": {"name": "listener"},
    "oauth_config": {"scopes": {"bot": ["channels:history", "channels:join"]}},
    "settings": {"socket_mode_enabled": True, "event_subscriptions": {"bot_events": ["message.channels"]}},
}


def run(*words: object) -> bytes:
    done = subprocess.run([str(word) for word in words], capture_output=True, timeout=STEP_MAX_S)
    assert done.returncode == 0, f"{words} failed: {done.stderr.decode()}"
    return done.stdout


def read(url: str) -> str | None:
    """Returns a page, or `None` if its server does not serve it yet."""
    with contextlib.suppress(OSError), urllib.request.urlopen(url, timeout=STEP_MAX_S) as response:
        return response.read().decode()
    return None


def metric(region: Region, name: str, label: str) -> float:
    lines = (read(f"{region.url}metrics") or "").splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(name) and label in line)


class Surroundings(Regions):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="waggle-regions-")))

    def port(self) -> int:
        """Returns a port that the kernel assigns to no other program."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def launch(self, *words: object) -> None:
        process = subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def protect(self, home: Region, standby: Region) -> None:
        wait_for(lambda: home.reaches_peer() and standby.reaches_peer(), "the links between the regions")
        home.admin("workspace", "standby", *WORKSPACE, "--region", standby.name, "--mode", "sync")
        wait_for(standby.is_ready_standby, "the standby")

    def start_pair(self, *flags: str) -> tuple[Region, Region]:
        self.start(*REGIONS, *SETTINGS, *flags)
        workspace = self.client(self.up.base_url).auth_test()["team_id"]
        home, standby = Region(self.up, 0, workspace), Region(self.up, 1, workspace)
        self.protect(home, standby)
        return home, standby

    def lose(self, region: Region) -> None:
        region.kill()
        self.reserve_ports(region)


class Balancer(Surroundings):
    """Slack's clients know only the balancer's address, send no key and repeat no call."""

    def post(self, url: str, text: str) -> None:
        if "/services/" in url:
            self.assertEqual(WebhookClient(url, timeout=STEP_MAX_S, retry_handlers=[]).send(text=text).body, "ok")
        else:
            self.client(url).chat_postMessage(channel=self.channel, text=text)
        self.acknowledged[text] = ""

    def start_balancer(self, near: Region, far: Region) -> str:
        port, file = self.port(), self.folder / "haproxy.cfg"
        ports = [port, *(urllib.parse.urlsplit(region.url).port for region in (near, near, far, far))]
        shipped = (TOP / "cells/config/haproxy-regions.cfg").read_text()
        file.write_text(re.sub(r":(806\d)\b", lambda found: f":{ports[int(found[1]) - 8065]}", shipped))
        self.launch("haproxy", "-db", "-f", file)
        url = f"http://127.0.0.1:{port}/"
        wait_for(lambda: read(f"{url}readyz"), "the balancer")
        return url

    def listen(self, url: str) -> tuple[set[str], queue.Queue[str]]:
        """Returns the texts that an app gets by Socket Mode, and the greetings and texts that an RTM client gets."""
        app, by_app, by_rtm = make(self.up, LISTENER), set[str](), queue.Queue[str]()
        bot = self.client(url, app["SLACK_BOT_TOKEN"])
        bot.conversations_join(channel=self.channel)

        def acknowledge(client: SocketModeClient, request: SocketModeRequest) -> None:
            by_app.add(request.payload["event"]["text"])
            client.send_socket_mode_response(SocketModeResponse(request.envelope_id))

        socket_mode = SocketModeClient(app["SLACK_APP_TOKEN"], web_client=bot, ping_interval=1)
        socket_mode.socket_mode_request_listeners.append(acknowledge)
        rtm = RTMClient(token=self.token, web_client=self.client(url), ping_interval=1)
        rtm.message_listeners.append(lambda _, event: by_rtm.put(event.get("text", event["type"])))
        for client in (socket_mode, rtm):
            self.addCleanup(client.close)
            client.connect()
        return by_app, by_rtm

    def test_no_call_fails_or_repeats_when_the_home_is_lost(self) -> None:
        home, standby = self.start_pair()
        url = self.start_balancer(home, standby)
        hook = self.up.admin(
            "webhook", "create", *WORKSPACE, "--channel", "talk", "--user", self.up.user("hook", "--bot")[0]
        )
        hook = urllib.parse.urljoin(url, urllib.parse.urlsplit(hook).path)
        by_app, by_rtm = self.listen(url)
        wait_for(lambda: by_rtm.get(timeout=STEP_MAX_S) == "hello", "the RTM client")
        with self.load(*[url, hook] * 4):
            self.assertEqual(metric(standby, "waggle_forwarded_requests_total", ""), 0)
            self.lose(home)
            wait_for(lambda: metric(standby, "waggle_forwarding_failures_total", "") >= 40, "calls that wait")
            standby.admin("region", "failover", "--from", home.name)
        wait_for(lambda: by_rtm.get(timeout=STEP_MAX_S) == "hello", "the RTM client to return")
        self.post(url, "latest")
        wait_for(lambda: by_rtm.get(timeout=STEP_MAX_S) == "latest", "a post by RTM")
        wait_for(lambda: self.acknowledged.keys() - by_app == {"earliest"}, "all posts by Socket Mode")
        self.assertEqual(self.history_with_bots(standby), sorted(self.acknowledged))

        # The balancer returns to the near region, which now forwards.
        with self.load(url, hook):
            self.restart(home)
            wait_for(lambda: metric(home, "waggle_forwarded_requests_total", ""), "a call through the old home")
        self.assertEqual(self.history_with_bots(standby), sorted(self.acknowledged))
        print(f"{len(self.acknowledged)} posts")
        self.has_passed = True

    def test_calls_leave_a_home_that_is_cut_off(self) -> None:
        home, standby = self.start_pair()
        url = self.start_balancer(home, standby)
        # The links between the regions pass through this process.
        self.up.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.up.process.pid, os.WUNTRACED)
        standby.admin("region", "failover", "--from", home.name)
        wait_for(lambda: self.client(url).auth_test()["url"] == standby.balancer, "the balancer to leave the home")
        self.post(url, "latest")
        self.assertEqual(self.history_with_bots(standby), ["earliest", "latest"])
        self.has_passed = True

    def history_with_bots(self, region: Region) -> list[str]:
        pages = self.client(region.url).conversations_history(channel=self.channel, limit=200)
        return sorted(one["text"] for page in pages for one in page["messages"] if one.get("subtype") != "channel_join")


class Restores(Surroundings):
    """The procedures of docs/operating/disaster-recovery.md, with real backups."""

    def back_up(self, region: Region, home: Region) -> dict[str, str]:
        """Saves a region, and then adds a post and a file. Returns the posts that the backup has."""
        run(binary(), "admin", "--node", region.data, "backup", self.folder / "backup.zip")
        saved = dict(self.acknowledged)
        self.post(home.url, "latest")
        self.upload(home.url, "after the backup")
        return saved

    def restore(self, region: Region) -> None:
        self.lose(region)
        region.erase()
        config = f"{region.data}/{region.processes[0]['node']}/waggle.toml"
        run(binary(), "admin", "restore", self.folder / "backup.zip", "--config", config)
        self.restart(region)

    def check_takeover(self, home: Region, standby: Region) -> None:
        """Shows that the standby has exactly the expected posts, and all files."""
        self.post(home.url, "restored")
        self.lose(home)
        self.assertEqual(standby.admin("region", "failover", "--from", home.name)["promoted"], 1)
        self.assertEqual(self.history(standby), self.acknowledged)
        self.check_search_and_files(standby, *self.acknowledged)
        found = self.client(standby.url).search_messages(query="latest")["messages"]["total"]
        self.assertEqual(found, int("latest" in self.acknowledged))
        self.has_passed = True

    def wait_for_state(self, region: Region, state: str) -> None:
        wait_for(lambda: region.admin("workspace", "home", "--workspace", region.workspace)["state"] == state, state)

    def test_a_restored_standby_catches_up_without_a_command(self) -> None:
        home, standby = self.start_pair()
        self.back_up(standby, home)
        self.restore(standby)
        wait_for(standby.is_ready_standby, "a new copy")
        self.check_takeover(home, standby)

    def test_a_restored_home_goes_back_in_time_with_its_standby(self) -> None:
        home, standby = self.start_pair()
        self.acknowledged = self.back_up(home, home)
        del self.files["after the backup"]
        self.restore(home)
        self.wait_for_state(home, "diverged")
        home.admin("workspace", "standby", *WORKSPACE, "--remove")
        self.wait_for_state(home, "none")
        self.protect(home, standby)
        self.check_takeover(home, standby)

    def test_one_backup_replaces_both_regions(self) -> None:
        home, standby = self.start_pair()
        self.acknowledged = self.back_up(home, home)
        del self.files["after the backup"]
        self.lose(standby)
        standby.erase()
        self.restore(home)
        home.admin("region", "override", "--lost", standby.name, "--destroyed")
        self.post(home.url, "alone")
        self.restart(standby)
        self.protect(home, standby)
        self.check_takeover(home, standby)


class OutsideServers(Surroundings):
    """Each region has its own bucket, index and broker. The topics have the same name."""

    def start_kafka(self, folder: pathlib.Path) -> int:
        folder.mkdir()
        (folder / "password").write_text("unused")
        key, certificate, port = folder / "key.pem", folder / "ca.pem", self.port()
        run("openssl", "req", "-x509", "-nodes", "-subj", "/CN=unused", "-keyout", key, "-out", certificate)
        (folder / "broker.pem").write_text(key.read_text() + certificate.read_text())
        self.launch(SERVERS / "kafka/run", folder, port, self.port(), self.port())
        return port

    def start_servers(self) -> None:
        names, s3, search = ("region-1", "region-2"), self.port(), self.port()
        self.launch(SERVERS / "s3", "run", self.folder / "s3", s3, *names)
        self.launch(SERVERS / "opensearch/run", self.folder / "search", search, self.port())
        self.settings = {
            name: [
                f"files.store=s3://{name}",
                f"files.s3_endpoint=http://127.0.0.1:{s3}",
                "files.s3_access_key_id=waggle-test",
                "files.s3_secret_access_key=waggle-test-secret",
                f"search.url=http://127.0.0.1:{search}",
                f"search.index={name}",
                f"events.kafka=127.0.0.1:{self.start_kafka(self.folder / name)}",
                "events.partitions=2",
            ]
            for name in names
        }
        for url in (f"{s3}/minio/health/cluster", f"{search}/_cluster/health?wait_for_status=yellow"):
            wait_for(lambda url=url: read(f"http://127.0.0.1:{url}") is not None, url)
        self.start(
            *REGIONS, *SETTINGS, *(f"--region-set={name}:{one}" for name in names for one in self.settings[name])
        )

    def restart(self, region: Region, *flags: str) -> None:
        super().restart(region, *flags, *(f"--set={one}" for one in self.settings[region.name]))

    def check_search_and_files(self, region: Region, *words: str) -> None:
        """Also requires that the index alone finds every post, because a search falls back on the store."""
        super().check_search_and_files(region, *words)
        posts, seen = self.history(region), {}

        def is_indexed() -> bool:
            before = metric(region, "waggle_searches_total", '"index"')
            seen["found"] = self.client(region.url).search_messages(query="post")["messages"]["total"]
            seen["status"] = status = region.admin("search", "status")["nodes"][0]
            is_by_index = metric(region, "waggle_searches_total", '"index"') > before
            return (
                is_by_index and status["state"] == "current" and seen["found"] == sum("post" in text for text in posts)
            )

        try:
            wait_for(is_indexed, f"the index of {region.name}")
        finally:
            print(f"{region.name} has {len(posts)} posts: {seen}")
        self.home = region

    def unpublished(self) -> list[str]:
        """Returns the posts that neither region's topic has."""
        jars = run("bash", "-c", 'source "$0/jars.sh" && install_jars "$0/kafka"', SERVERS).decode().strip()
        files = ",".join(map(str, self.folder.glob("region-*/data/waggle-events-[0-9]/*.log")))
        reader = "org.apache.kafka.tools.DumpLogSegments"
        dump = run("java", "-cp", f"{jars}/*", reader, "--print-data-log", "--files", files)
        # In protobuf, a text follows its length.
        return [text for text in self.acknowledged if bytes([len(text)]) + text.encode() not in dump]

    def indexed(self) -> list[int]:
        regions = (Region(self.up, index, self.home.workspace) for index in (0, 1))
        return [region.admin("search", "status")["nodes"][0]["messages"] for region in regions]

    def check(self, mode: str) -> None:
        self.start_servers()
        self.survive(mode)
        self.has_passed = False
        wait_for(lambda: not self.unpublished(), "every post to be in Kafka")
        self.post(self.home.url, "final")
        wait_for(lambda: metric(self.home, "waggle_consumer_events_total", '"broker"'), "an event from Kafka")

        def contents() -> list[int]:
            return [len(list(self.folder.glob(f"s3/buckets/{name}/kept/*"))) for name in self.settings]

        self.assertEqual(contents(), [len(self.files)] * 2)
        wait_for(lambda: self.indexed() == [len(self.acknowledged)] * 2, "both indexes to have every post")
        self.home.admin("workspace", "delete", *WORKSPACE, "--confirm", "demo")
        wait_for(lambda: contents() == [0, 0], "both buckets to lose the deleted workspace")
        wait_for(lambda: self.indexed() == [0, 0], "both indexes to lose the deleted workspace")
        self.has_passed = True

    def test_moves_and_a_failover_in_async_mode(self) -> None:
        self.check("async")

    def test_moves_and_a_failover_in_sync_mode(self) -> None:
        self.check("sync")
