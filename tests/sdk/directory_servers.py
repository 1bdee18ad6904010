"""Real directory servers on 127.0.0.1, and a browser that signs in to a node."""

import json
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable

from node import STEP_MAX_S, Node

BASE = "dc=example,dc=org"
READER = f"cn=reader,{BASE}"
READER_PASSWORD = "the reader's secret 7!"
PASSWORD = "Directory pass 1!"
SEARCH_PATH = f"{os.environ['PATH']}:/usr/sbin"

SLAPD_CONFIGURATION = """
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
# Like Active Directory, it takes a DN without a password for an anonymous bind.
allow bind_anon_dn
{tls}
database mdb
dbnosync
directory {root}/data
suffix "{base}"
rootdn "cn=root,{base}"
rootpw root
overlay ppolicy
# Only paging gets the reader more than 200 entries. Other accounts never get more than 2.
limits dn.exact="{reader}" size.soft=200 size.hard=200 size.prtotal=unlimited
limits users size=2
{rules}
access to attrs=userPassword by anonymous auth
access to * by users read
"""


def run(program: str, *args: object, text: str = "", env: dict[str, str] | None = None) -> str:
    command = [locate(program), *map(str, args)]
    environment = os.environ | (env or {})
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=5 * STEP_MAX_S, env=environment)
    if done.returncode != 0:
        raise AssertionError(f"{program} ended with {done.returncode}: {done.stderr[-2000:]}")
    return done.stdout


def locate(program: str) -> str:
    path = shutil.which(program, path=SEARCH_PATH)
    if not path:
        raise FileNotFoundError(f"there is no {program}: tests/run installs it")
    return path


def eventually(what: str, is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + STEP_MAX_S
    while not is_done():
        if time.monotonic() > deadline:
            raise AssertionError(f"hung for {STEP_MAX_S} s: {what}")
        time.sleep(0.05)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


def make_certificates(root: pathlib.Path) -> None:
    """Writes ca.pem, and server.pem with server.key for 127.0.0.1."""
    new = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2"]
    run("openssl", *new, "-subj", "/CN=Test CA", "-keyout", root / "ca.key", "-out", root / "ca.pem")
    signed = ["-CA", root / "ca.pem", "-CAkey", root / "ca.key", "-subj", "/CN=Directory"]
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"]
    run("openssl", *new, *signed, *extensions, "-keyout", root / "server.key", "-out", root / "server.pem")


class Server:
    """A process with a folder of its own."""

    def __init__(self) -> None:
        self.root = pathlib.Path(tempfile.mkdtemp(prefix="waggle-ldap-"))
        self.ca = str(self.root / "ca.pem")

    def start(self, port: int, program: str, *args: object) -> None:
        with (self.root / "log").open("ab") as log:
            command = [locate(program), *map(str, args)]
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def is_listening() -> bool:
            if self.process.poll() is not None:
                raise AssertionError(f"{program} has ended: {(self.root / 'log').read_text()[-2000:]}")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        eventually(f"{program} listening", is_listening)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait(STEP_MAX_S)

    def close(self) -> None:
        self.stop()
        shutil.rmtree(self.root)


class Slapd(Server):
    def __init__(self, *, has_tls: bool = False, rules: str = "") -> None:
        super().__init__()
        (self.root / "data").mkdir()
        port = free_port()
        self.url = f"ldap://127.0.0.1:{port}"
        self.tls_url = f"ldaps://127.0.0.1:{free_port()}"
        tls = ""
        if has_tls:
            make_certificates(self.root)
            tls = f"TLSCertificateFile {self.root}/server.pem\nTLSCertificateKeyFile {self.root}/server.key"
        configuration = self.root / "slapd.conf"
        configuration.write_text(
            SLAPD_CONFIGURATION.format(root=self.root, base=BASE, reader=READER, tls=tls, rules=rules)
        )
        urls = f"{self.url} {self.tls_url}" if has_tls else self.url
        self.start(port, "slapd", "-d", "stats", "-f", configuration, "-h", urls)
        self.change(
            f"dn: {BASE}\nobjectClass: domain",
            f"dn: {READER}\nobjectClass: device\nobjectClass: simpleSecurityObject\nuserPassword: {READER_PASSWORD}",
        )

    def change(self, *records: str) -> None:
        """Applies LDIF records. One without a `changetype` adds an entry."""
        login = ["-x", "-H", self.url, "-D", f"cn=root,{BASE}", "-w", "root"]
        run("ldapmodify", "-a", "-M", *login, text="\n\n".join(records) + "\n")

    def add(self, *names: str) -> None:
        self.change(*(person(name) for name in names))

    def delete(self, *names: str) -> None:
        self.change(*(f"dn: {dn(name)}\nchangetype: delete" for name in names))

    def replace(self, entry: str, attribute: str, *values: str) -> None:
        self.change(replacement(entry, attribute, *values))

    def binds(self, name: str) -> int:
        return (self.root / "log").read_text().count(f'BIND dn="{dn(name)}" method')


def dn(name: str) -> str:
    return f"uid={name},{BASE}"


def person(name: str, entry: str = "", mail: str = "") -> str:
    return (
        f"dn: {entry or dn(name)}\nobjectClass: inetOrgPerson\nuid: {name}\ncn: {name.title()} Lee\nsn: Lee\n"
        f"mail: {mail or name + '@example.org'}\nuserPassword: {PASSWORD}"
    )


def replacement(entry: str, attribute: str, *values: str) -> str:
    lines = "".join(f"\n{attribute}: {value}" for value in values)
    return f"dn: {entry}\nchangetype: modify\nreplace: {attribute}{lines}"


class Browser:
    def __init__(self, base_url: str) -> None:
        self.base_url = base_url
        self.cookie = ""

    def call(self, action: str, **args: object) -> dict:
        headers = {"Content-Type": "application/json", "Origin": self.base_url.rstrip("/"), "Cookie": self.cookie}
        request = urllib.request.Request(f"{self.base_url}web/{action}", json.dumps(args).encode(), headers)
        try:
            response = urllib.request.urlopen(request, timeout=STEP_MAX_S)
        except urllib.error.HTTPError as refusal:
            response = refusal
        with response:
            self.cookie = response.headers.get("Set-Cookie", self.cookie).split(";")[0]
            return json.load(response)


class Workspace:
    """A new workspace of a node."""

    count = 0

    def __init__(self, node: Node) -> None:
        Workspace.count += 1
        self.node = node
        self.name = f"company{Workspace.count}"
        self.request("workspace.create", name=self.name)

    def admin(self, *args: str) -> dict:
        return json.loads(self.node.admin(*args, "--workspace", self.name, "--json"))

    def request(self, verb: str, **args: object) -> dict:
        """Sets up or inspects the workspace through the operator's socket, which is faster than a process."""
        scope = {} if verb in ("workspace.create", "node.doctor") else {"workspace": self.name}
        with socket.socket(socket.AF_UNIX) as operator:
            operator.settimeout(STEP_MAX_S)
            operator.connect(self.node.operator)
            operator.sendall(json.dumps({"verb": verb, "args": scope | args}).encode() + b"\n")
            with operator.makefile() as answers:
                answer = json.loads(answers.readline())
        if not answer["ok"]:
            raise AssertionError(f"{verb} failed: {answer}")
        return answer["result"]

    def connect(self, url: str, *more: str, bind_dn: str = READER) -> dict:
        login = ["--bind-dn", bind_dn, "--bind-password", READER_PASSWORD]
        return self.admin("ldap", "set", "--url", url, "--base-dn", BASE, *login, "--create-accounts", "true", *more)

    def attempt(self, name: str, password: str = PASSWORD) -> dict:
        return Browser(self.node.base_url).call("signin", workspace=self.name, name=name, password=password)

    def sign_in(self, name: str, password: str = PASSWORD) -> str:
        """Returns the account's handle, or the error."""
        answer = self.attempt(name, password)
        return answer.get("error") or answer["user"]["name"]

    def browser(self, name: str, password: str = "") -> Browser:
        """Signs in by link, and sets the password if one is given."""
        browser = Browser(self.node.base_url)
        url = self.request("user.link", user=name)["url"]
        answers = [browser.call("link/confirm", code=url.replace("#", "/").rsplit("/", 1)[1])]
        if password:
            answers.append(browser.call("password", password=password))
        if any("error" in answer for answer in answers):
            raise AssertionError(f"{name} cannot sign in: {answers}")
        return browser

    def create(self, name: str, role: str = "member") -> None:
        """Creates an account that has not been used, as an import does."""
        self.request("user.create", name=name, email=f"{name}@example.org", role=role)

    def users(self, **filters: str) -> dict[str, dict]:
        return {user["name"]: user for user in self.request("user.list", **filters)["users"]}

    def deactivated(self) -> list[str]:
        return sorted(name for name, user in self.users().items() if user["deactivated"])

    def sync(self, *more: str) -> list[str]:
        return sorted(f"{change['action']} {change['name']}" for change in self.admin("ldap", "sync", *more)["changes"])

    def members(self, group: str) -> list[str]:
        names = {user["id"]: name for name, user in self.users().items()}
        (found,) = (one for one in self.request("usergroup.list")["usergroups"] if one["name"] == group)
        return sorted(names[user] for user in found["users"])
