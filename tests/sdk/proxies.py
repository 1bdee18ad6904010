"""The manual's page for one server with real Caddy, nginx and fail2ban, and `waggle doctor` behind wrong proxies."""

import contextlib
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import tempfile
import tomllib
import unittest
from collections.abc import Iterator

from hosting import Hosted, certificate, fetch, free_port
from node import STEP_MAX_S
from slack_sdk import WebClient
from test_apps import until
from test_readme import sections
from websockets.sync.client import connect

PAGE = sections("docs/operating/one-server.md")
PROXY_CHECKS = ("tls", "public_url", "websocket", "body_limit", "client_address", "file_caching", "metrics")
# A cache that goes by file endings, and overrides every instruction.
CACHE = "proxy_cache files; proxy_ignore_headers Cache-Control Vary; proxy_cache_valid any 30m;"
# The proxy names a CDN as the client, and the CDN has seen another address.
BEHIND_CDN = "X-Forwarded-For 203.0.113.9; proxy_set_header CF-Connecting-IP 198.51.100.7;"
# Each mistake replaces a part of the manual's configuration of nginx. One check must then fail, with these words.
NGINX_MISTAKES = [
    ("proxy_set_header Upgrade $http_upgrade;", "", "websocket", "/connect gets 426"),
    ("proxy_http_version 1.1;", "", "websocket", "/connect gets 426"),
    ("client_max_body_size 0;", "", "body_limit", "413"),
    ("client_max_body_size 0;", "client_max_body_size 100m;", "body_limit", "files.size_max"),
    ("client_max_body_size 0;", "client_max_body_size 64k;", "body_limit", "gateway.body_bytes_max"),
    ("proxy_set_header X-Forwarded-For $remote_addr;", "", "client_address", "anyone can choose"),
    ("X-Forwarded-For $remote_addr;", 'X-Forwarded-For "";', "client_address", "does not name its clients"),
    ("proxy_read_timeout", "proxy_bind 127.0.0.2; proxy_read_timeout", "client_address", "Add 127.0.0.2"),
    ("X-Forwarded-For $remote_addr;", BEHIND_CDN, "client_address", "set_real_ip_from"),
    ("proxy_read_timeout", f"{CACHE} proxy_read_timeout", "file_caching", "without credentials"),
    ("location / {", r"location ~ \.png$ { return 404; } location / {", "file_caching", "static files"),
    ("location / {", "location /api/ { return 302 /login; } location / {", "public_url", "302"),
    ("location / {", "location /api/ { return 502; } location / {", "public_url", "gateway.listen"),
    ("proxy_read_timeout", 'proxy_set_header Authorization ""; proxy_read_timeout', "public_url", "Authorization"),
    ("443 ssl;", "443;", "tls", "plain http"),
    ("/live/chat.example.com/", "/live/other.localhost/", "tls", "for the host"),
    ("/live/chat.example.com/", "/live/unknown/", "tls", "network.ca_file"),
]


def block(heading: str, language: str, number: int = 0) -> str:
    return [text for kind, text in PAGE[heading] if kind == language][number]


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Proxies(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="waggle-proxy-")))
        self.port = free_port()
        self.url = f"https://localhost:{self.port}/"
        names = {"chat.example.com": "localhost", "other.localhost": "other.localhost", "unknown": "localhost"}
        for domain, name in names.items():
            live = self.folder / "live" / domain
            live.mkdir(parents=True)
            for file, shipped in zip(certificate(live, name), ("fullchain.pem", "privkey.pem"), strict=True):
                file.rename(live / shipped)
        trusted = [(self.folder / "live" / domain / "fullchain.pem").read_text() for domain in list(names)[:2]]
        (self.folder / "ca.pem").write_text("".join(trusted))
        self.tls = ssl.create_default_context(cafile=self.folder / "ca.pem")

    def start_node(self, *settings: str) -> None:
        """Starts a node with the manual's settings, and with its own addresses and files in place of the manual's."""
        (self.folder / "password").write_text("sesame")
        (self.folder / "waggle.toml").write_text(block("2. Configure Waggle", "toml"))
        self.assertEqual(tomllib.loads(block("2. Configure Waggle", "toml"))["gateway"]["listen"], "127.0.0.1:8065")
        own = [f"actors.public_url={self.url}", f"network.ca_file={self.folder}/ca.pem"]
        own += [f"gateway.metrics_listen=127.0.0.1:{free_port()}"]
        own += [f"notifications.smtp_url=smtps://localhost:{free_port()}"]
        own += [f"notifications.smtp_password_file={self.folder}/password"]
        self.node = Hosted(*own, *settings, words=["serve", "--config", str(self.folder / "waggle.toml")])
        self.addCleanup(self.node.close)

    @contextlib.contextmanager
    def running(self, *command: object) -> Iterator[None]:
        homes = dict.fromkeys(["HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"], str(self.folder))
        with (
            (self.folder / "log").open("w") as log,
            subprocess.Popen(command, stderr=log, env=os.environ | homes) as proxy,
        ):
            try:
                until(lambda: proxy.poll() is not None or listens(self.port), f"{command[0]} to listen")
                self.assertIsNone(proxy.poll(), (self.folder / "log").read_text())
                yield
            finally:
                proxy.kill()

    def nginx(self, site: str) -> contextlib.AbstractContextManager:
        site = re.sub(r" *listen \[::\].*\n", "", site).replace("listen 80;", f"listen 127.0.0.1:{free_port()};")
        site = site.replace("listen 443", f"listen 127.0.0.1:{self.port}").replace(":8065", f":{self.node.port}")
        site = site.replace("/etc/letsencrypt", str(self.folder))
        work = tempfile.mkdtemp(dir=self.folder)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        paths = "".join(f"{kind}_temp_path {work}/{kind};" for kind in kinds)
        (self.folder / "nginx.conf").write_text(
            f"daemon off; master_process off; {'user root;' if os.getuid() == 0 else ''} pid {work}/pid; events {{}} "
            f"http {{ access_log off; {paths} proxy_cache_path {work}/cache keys_zone=files:1m; {site} }}"
        )
        return self.running("nginx", "-e", "stderr", "-c", self.folder / "nginx.conf")

    def caddy(self, directive: str = "") -> contextlib.AbstractContextManager:
        live = self.folder / "live/chat.example.com"
        site = block("Caddy", "caddyfile").replace(":8065", f":{self.node.port}")
        own = f"localhost:{self.port} {{\nbind 127.0.0.1\ntls {live}/fullchain.pem {live}/privkey.pem\n{directive}"
        site = site.replace("chat.example.com {", own)
        (self.folder / "Caddyfile").write_text(f"{{\nadmin off\nauto_https off\n}}\n{site}")
        return self.running("caddy", "run", "--config", self.folder / "Caddyfile")

    def faults(self) -> dict[str, dict]:
        """Returns the findings about the proxy that are neither right nor skipped."""
        findings = self.node.doctor()
        return {check: findings[check] for check in PROXY_CHECKS if "remedy" in findings[check]}

    def assert_only_problem(self, check: str, words: str) -> None:
        faults = self.faults()
        self.assertEqual({name: fault["status"] for name, fault in faults.items()}, {check: "problem"}, faults)
        self.assertIn(words, f"{faults[check]['detail']} {faults[check]['remedy']}")

    def assert_works(self) -> None:
        findings = self.node.doctor()
        self.assertEqual([findings[check] for check in PROXY_CHECKS if findings[check]["status"] != "ok"], [])
        code = self.node.admin("user", "link", "admin", "--workspace", "demo").removeprefix(f"{self.url}signin/")
        page = {"Origin": self.url.rstrip("/"), "Content-Type": "application/json"}
        signed_in = fetch(f"{self.url}web/link/confirm", json.dumps({"code": code}), page, self.tls)
        self.assertIn("__Host-", signed_in.headers["Set-Cookie"])
        token = self.node.admin("token", "create", "--workspace", "demo", "--user", "admin")
        web = WebClient(token, base_url=f"{self.url}api/", ssl=self.tls)
        with connect(web.rtm_connect()["url"], ssl=self.tls, proxy=None) as events:
            self.assertEqual(json.loads(events.recv(STEP_MAX_S))["type"], "hello")
            channel = web.chat_postMessage(channel="general", text="through the proxy")["channel"]
            while "through the proxy" not in events.recv(STEP_MAX_S):
                pass
        content = "0123456789" * 300_000
        file = web.files_upload_v2(channel=channel, filename="large.bin", content=content)["file"]["id"]
        url = web.files_info(file=file)["file"]["url_private"]
        self.assertTrue(fetch(url, headers={"Authorization": f"Bearer {token}"}, tls=self.tls).text == content)
        self.assertEqual(self.node.records("X-Forwarded-For"), [])

    def test_the_manuals_caddy_works(self) -> None:
        self.start_node()
        with self.caddy():
            self.assert_works()
        with self.caddy("request_body {\nmax_size 10MB\n}"):
            self.assert_only_problem("body_limit", "request_body")

    def test_the_manuals_nginx_works(self) -> None:
        self.start_node()
        with self.nginx(block("nginx", "nginx")):
            self.assert_works()

    def test_each_mistake_in_nginx_is_named(self) -> None:
        self.start_node()
        site = block("nginx", "nginx")
        for right, wrong, check, words in NGINX_MISTAKES:
            self.assertIn(right, site)
            with self.subTest(right=right, wrong=wrong), self.nginx(site.replace(right, wrong)):
                self.assert_only_problem(check, words)
        self.node.until_logged("a proxy has dropped a WebSocket upgrade")

    def test_metrics_are_found_behind_a_rule_that_misses_a_spelling(self) -> None:
        self.start_node("gateway.metrics_listen=")
        site = block("nginx", "nginx").replace("location / {", "location = /metrics { return 404; } location / {")
        with self.nginx(site):
            self.assert_only_problem("metrics", "anyone can read /metrics/")

    def test_the_fail2ban_filter_finds_guesses_and_nothing_else(self) -> None:
        self.start_node()
        origin = {"Origin": self.url.rstrip("/")}
        forged = '{"timestamp":"","level":"INFO","message":"sign-in failed","client":"192.0.2.66"'
        for client in ("192.0.2.9", "2001:db8::9", "127.0.0.1"):
            self.node.web("signin", origin | {"X-Forwarded-For": client}, name=forged, password="x")
        self.node.web("link/confirm", origin | {"X-Forwarded-For": "192.0.2.10"}, code="0" * 32)
        self.node.sign_in(origin | {"X-Forwarded-For": "192.0.2.11"})
        self.node.user("alerts", "--bot")
        hook = self.node.admin("webhook", "create", "--workspace", "demo", "--channel", "general", "--user", "alerts")
        fetch(hook.replace(self.url, self.node.base_url), json.dumps({"text": "x", "channel": f"\n{forged}"}))
        self.node.until_logged("--any-channel")

        heading = "Ban addresses that guess passwords"
        (self.folder / "waggle.conf").write_text(block(heading, "ini"))
        lines = (self.node.root / "stderr.log").read_text().splitlines(keepends=True)
        # fail2ban puts the host and the process before a record of the journal.
        for prefix in ("", "chat waggle[71]: "):
            (self.folder / "waggle.log").write_text("".join(prefix + line for line in lines))
            command = ["fail2ban-regex", "--out", "ip", self.folder / "waggle.log", self.folder / "waggle.conf"]
            found = subprocess.run(command, capture_output=True, text=True, check=True, timeout=STEP_MAX_S).stdout
            self.assertEqual(found.split(), ["192.0.2.9", "2001:db8::9", "192.0.2.10"])


if __name__ == "__main__":
    unittest.main()
