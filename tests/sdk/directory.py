"""Sign-in with a real OpenLDAP server, and the sync of its leavers and groups."""

import base64
import hmac
import json
import os
import pathlib
import socket
import threading
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from directory_ranges import GROUP, RangeServer
from directory_servers import (
    BASE,
    PASSWORD,
    READER,
    READER_PASSWORD,
    Browser,
    Slapd,
    Workspace,
    dn,
    eventually,
    free_port,
    person,
    run,
)
from node import STEP_MAX_S, Node, binary

CLOCK_AHEAD = pathlib.Path(__file__).parents[1] / "servers/clock_ahead.c"
OWN_PASSWORD = "a password of my own"
WRONG = "invalid_credentials"


def group(name: str, *members: str) -> str:
    return f"dn: cn={name},{BASE}\nobjectClass: groupOfNames" + "".join(f"\nmember: {member}" for member in members)


def current_code(secret: str) -> str:
    digest = hmac.digest(base64.b32decode(secret), (int(time.time()) // 30).to_bytes(8, "big"), "sha1")
    start = digest[-1] & 15
    return f"{(int.from_bytes(digest[start : start + 4], 'big') & 0x7FFFFFFF) % 10**6:06}"


class TwoNodes(Node):
    words = ("up", "--nodes", "2", "--set", "node.drain_window_ms=0")


class WithDirectory(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.node = Node("--set", "outbound.private=true", "--set", "actors.api_rate_factor=0")
        cls.addClassCleanup(cls.node.close)

    def setUp(self) -> None:
        self.slapd = self.start_slapd()
        self.company = Workspace(self.node)
        # Otherwise its state would count in the alert's metric during later tests.
        self.addCleanup(self.company.request, "ldap.remove")

    def start_slapd(self, *, has_tls: bool = False) -> Slapd:
        slapd = Slapd(has_tls=has_tls)
        self.addCleanup(slapd.close)
        slapd.add("ann", "bob")
        return slapd

    def owner(self) -> Browser:
        self.company.create("olga", "owner")
        return self.company.browser("olga", OWN_PASSWORD)

    def audited(self, verb: str) -> int:
        return sum(entry["verb"] == verb for entry in self.company.admin("audit")["entries"])


class SignIn(WithDirectory):
    def test_the_first_sign_in_creates_an_account_that_follows_the_entry(self) -> None:
        self.company.connect(self.slapd.url)
        first = self.company.attempt("Ann")
        self.assertEqual((first["user"]["name"], first["user"]["real_name"]), ("ann", "Ann Lee"))
        self.assertFalse(first["should_set_password"])
        self.assertEqual(self.company.sign_in("ann@example.org"), "ann")
        self.assertEqual(Workspace(self.node).sign_in("ann"), WRONG)
        self.slapd.change(f"dn: {dn('ann')}\nchangetype: modrdn\nnewrdn: uid=anna\ndeleteoldrdn: 1")
        self.assertEqual(self.company.attempt("anna")["user"]["id"], first["user"]["id"])
        self.slapd.delete("anna")
        self.slapd.add("ann")
        self.assertEqual(self.company.sign_in("ann"), "directory_not_linked", "another person has the name now")
        self.company.admin("ldap", "set", "--create-accounts", "false")
        self.assertEqual(self.company.sign_in("bob"), "directory_not_linked")
        self.assertEqual(list(self.company.users()), ["ann"])
        self.assertEqual(self.audited("ldap.account.created"), 1)

    def test_names_stay_text_and_an_empty_password_never_signs_in(self) -> None:
        self.slapd.change(person("o(d)d*,\\x", entry=f"cn=O\\, dd,{BASE}", mail="odd@example.org"))
        self.company.connect(self.slapd.url)
        for name in ["*", "a*", "ann)(uid=*", "\\61nn", "ann\0", "\uff41nn", dn("ann"), ""]:
            self.assertEqual(self.company.sign_in(name), WRONG, name)
        for password in ["", "\0"]:
            self.assertEqual(self.company.sign_in("ann", password), WRONG)
        self.assertEqual(self.slapd.binds("ann"), 0)
        self.assertEqual(self.company.sign_in("o(d)d*,\\x"), "o-d-d-x")

    def test_guesses_are_limited_and_the_second_factor_applies(self) -> None:
        self.company.connect(self.slapd.url)
        answers = [self.company.sign_in("bob", "a guess") for _ in range(12)]
        self.assertEqual(set(answers), {WRONG, "ratelimited"})
        self.assertEqual(self.slapd.binds("bob"), answers.count(WRONG))
        ann = Browser(self.node.base_url)
        ann.call("signin", workspace=self.company.name, name="ann", password=PASSWORD)
        codes = ann.call("two-factor/enable", code=current_code(ann.call("two-factor/setup")["secret"]))
        challenge = self.company.attempt("ann")
        self.assertNotIn("token", challenge)
        answer = {"challenge": challenge["challenge"], "code": codes["recovery_codes"][0]}
        self.assertIn("token", Browser(self.node.base_url).call("challenge/answer", **answer))

    def test_an_entry_opens_only_an_unused_account_without_rights(self) -> None:
        self.slapd.add("adam", "olga", "gus", "gone", "twin", "moved")
        self.slapd.change(person("thief", mail="twin@example.org"))
        roles = {"adam": "admin", "olga": "owner", "gus": "guest"}
        for name in ["ann", "bob", "adam", "olga", "gus", "gone", "twin"]:
            self.company.create(name, roles.get(name, "member"))
        self.company.admin("user", "deactivate", "gone")
        self.company.browser("bob", OWN_PASSWORD)
        self.company.connect(self.slapd.url)
        self.assertEqual(self.company.admin("ldap", "test", "--name", "ann")["person"]["decision"], "link")
        self.assertEqual([self.company.sign_in(name) for name in ["ann", "gus"]], ["ann", "gus"])
        for name in ["bob", "adam", "olga", "gone", "twin", "thief"]:
            self.assertEqual(self.company.sign_in(name), "directory_not_linked", name)
        self.assertEqual(self.company.sync(), ["update ann", "update gus"])
        self.assertEqual(self.company.users()["gus"]["role"], "guest")

    def test_a_person_links_a_used_account_and_then_has_only_the_directorys_password(self) -> None:
        self.company.create("bob")
        self.company.browser("bob", OWN_PASSWORD)
        self.company.connect(self.slapd.url)
        bob = Browser(self.node.base_url)
        bob.call("signin", workspace=self.company.name, name="bob", password=OWN_PASSWORD)
        self.assertEqual(self.slapd.binds("bob"), 0, "an account's own password is not sent to the directory")
        link = {"name": "bob", "password": PASSWORD, "current": OWN_PASSWORD}
        self.assertEqual(bob.call("sso/ldap/link", **link | {"current": "no"})["error"], "wrong_password")
        self.assertEqual(bob.call("sso/ldap/link", **link | {"password": "no"})["error"], WRONG)
        self.assertNotIn("error", bob.call("sso/ldap/link", **link))
        self.assertEqual(bob.call("sso/ldap/link", **link | {"name": "ann"})["error"], "directory_linked")
        self.assertEqual([self.company.sign_in("bob"), self.company.sign_in("bob", OWN_PASSWORD)], ["bob", WRONG])
        self.assertEqual(bob.call("password", password=OWN_PASSWORD)["error"], "password_in_directory")
        self.company.admin("ldap", "unlink", "bob")
        self.assertFalse(bob.call("sso/ldap/status")["linked"])

    def test_the_next_server_answers_and_owners_sign_in_without_any(self) -> None:
        olga = self.owner()
        self.slapd.add("olga")
        self.company.connect(f"ldap://127.0.0.1:{free_port()}", "--url", self.slapd.url)
        report = self.company.admin("ldap", "test")
        self.assertEqual((report["servers"], len(report["warnings"]), report["people"]), ([self.slapd.url], 1, 3))
        olga.call("sso/ldap/link", name="olga", password=PASSWORD)
        self.assertEqual([self.company.sign_in("ann"), self.company.sign_in("olga")], ["ann", "olga"])
        self.slapd.stop()
        self.assertEqual(self.company.sign_in("ann"), "directory_unavailable")
        self.assertEqual(self.company.sign_in("olga", OWN_PASSWORD), "olga")
        self.assertEqual(olga.call("admin/ldap.set", sync_seconds=0)["directory"]["sync_seconds"], 0)
        self.assertIsNone(olga.call("admin/ldap.remove")["directory"])
        self.assertEqual(self.company.sign_in("ann"), WRONG)


class Connections(WithDirectory):
    def test_tls_needs_the_right_authority_and_name_and_never_falls_back(self) -> None:
        secure = self.start_slapd(has_tls=True)
        for url in [secure.tls_url, secure.url]:
            with self.assertRaisesRegex(AssertionError, "TLS handshake failed"):
                self.company.connect(url, "--start-tls", "always", "--ca-file", "")
            with self.assertRaisesRegex(AssertionError, "TLS handshake failed"):
                self.company.connect(
                    url.replace("127.0.0.1", "localhost"), "--start-tls=always", "--ca-file", secure.ca
                )
            self.company.connect(url, "--start-tls", "always", "--ca-file", secure.ca)
            self.assertEqual(self.company.sign_in("ann"), "ann")
        with self.assertRaisesRegex(AssertionError, "StartTLS failed"):
            self.company.connect(self.slapd.url)
        self.assertNotIn(f'BIND dn="{READER}"', (self.slapd.root / "log").read_text())

    def test_the_address_guard_applies(self) -> None:
        node = Node()
        self.addCleanup(node.close)
        with self.assertRaisesRegex(AssertionError, "outbound.private"):
            Workspace(node).connect(self.slapd.url)
        self.assertNotIn(f'BIND dn="{READER}"', (self.slapd.root / "log").read_text())

    def test_the_bind_password_and_the_links_stay_with_their_servers(self) -> None:
        olga = self.owner()
        other = self.start_slapd()
        settings = ["--url", self.slapd.url, "--base-dn", BASE, "--bind-dn", READER, "--create-accounts", "true"]
        with mock.patch.dict(os.environ, LDAP_BIND_PASSWORD=READER_PASSWORD):
            shown = [self.company.admin("ldap", "set", *settings)]
        self.assertEqual(self.company.sign_in("ann"), "ann")
        for change in [{"url": [other.url]}, {"start_tls": "never"}, {"bind_dn": dn("ann")}]:
            self.assertIn("Enter the bind password", olga.call("admin/ldap.set", **change)["message"])
        moved = {"url": [other.url], "bind_password": READER_PASSWORD}
        self.assertIn("only an operator", olga.call("admin/ldap.set", **moved)["message"])
        with self.assertRaisesRegex(AssertionError, "count as a leaver"):
            self.company.admin("ldap", "set", "--id-attribute", "sn")
        self.assertNotIn(f'BIND dn="{READER}"', (other.root / "log").read_text())
        olga.call("admin/ldap.remove")
        again = moved | {"base_dn": BASE, "bind_dn": READER}
        self.assertIn("only an operator", olga.call("admin/ldap.set", **again)["message"])
        shown.append(olga.call("admin/ldap.set", **again | {"url": [self.slapd.url]}))
        self.assertEqual(self.company.sign_in("ann"), "ann")
        shown.append(olga.call("admin/ldap.set", **moved, new_directory=True))
        self.assertFalse(any(one["linked"] for one in self.company.admin("ldap", "people")["people"]))
        shown.append(olga.call("admin/ldap.set", url=[f"ldap://a:{READER_PASSWORD}@127.0.0.1:{free_port()}"]))
        shown += [self.company.admin("audit"), self.node.admin("audit", "--json")]
        self.assertNotIn(READER_PASSWORD, json.dumps(shown) + (self.node.root / "stderr.log").read_text())

    def test_only_owners_manage_the_directory(self) -> None:
        self.company.create("adam", "admin")
        adam = self.company.browser("adam")
        for verb in ["show", "set", "test", "sync", "people", "link", "unlink", "remove"]:
            self.assertEqual(adam.call(f"admin/ldap.{verb}")["error"], "not_owner")

    def test_a_malformed_answer_fails_only_its_request(self) -> None:
        depth = 100_000
        nested = b"".join(b"\x30\x84" + (6 * inner).to_bytes(4, "big") for inner in reversed(range(depth)))
        for answer in [nested, b"\x30\x84\x7f\xff\xff\xff", b"\x30\x00", b"\x30\x05\x02\x01\x01\x61\x00", b""]:
            with socket.create_server(("127.0.0.1", 0)) as server:

                def serve(server: socket.socket = server, answer: bytes = answer) -> None:
                    with server.accept()[0] as connection:
                        connection.recv(4096)
                        connection.sendall(answer)

                threading.Thread(target=serve, daemon=True).start()
                with self.assertRaisesRegex(AssertionError, "the bind failed"):
                    self.company.connect(f"ldap://127.0.0.1:{server.getsockname()[1]}")
        self.assertIsNone(self.company.admin("ldap", "show")["directory"])


class Sync(WithDirectory):
    def link(self, *names: str) -> None:
        self.slapd.add(*(name for name in names if name not in ("ann", "bob")))
        for name in names:
            self.company.create(name)
        self.company.connect(self.slapd.url)
        self.assertEqual([one for one in self.company.sync() if "link" in one], sorted(f"link {one}" for one in names))

    def failing(self) -> float:
        with urllib.request.urlopen(f"{self.node.base_url}metrics", timeout=STEP_MAX_S) as response:
            lines = response.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith("waggle_ldap_syncs_failing"))

    def test_leavers_are_deactivated_and_only_the_syncs_deactivations_are_undone(self) -> None:
        self.link("ann", "bob", "cy", "dee")
        self.company.admin("user", "create", "robo", "--bot")
        self.company.admin("user", "create", "local")
        ann = self.company.browser("ann")
        self.slapd.delete("ann")
        self.slapd.replace(dn("bob"), "pwdAccountLockedTime", "000001010000Z")
        self.slapd.replace(dn("cy"), "displayName", "Cy Young")
        self.slapd.replace(dn("cy"), "mail", "young@example.org")
        self.company.admin("user", "deactivate", "dee")
        self.assertEqual(self.company.sign_in("bob"), WRONG)
        changes = ["deactivate ann", "deactivate bob", "update cy"]
        self.assertEqual((self.company.sync("--dry-run"), self.company.deactivated()), (changes, ["dee"]))
        self.assertEqual((self.company.sync(), self.company.deactivated()), (changes, ["ann", "bob", "dee"]))
        self.assertEqual((self.company.sync(), self.audited("ldap.user.deactivate")), ([], 2))
        self.assertEqual(ann.call("token")["error"], "not_signed_in")
        self.assertEqual(self.company.attempt("cy")["user"]["real_name"], "Cy Young")
        account = self.company.browser("cy").call("account")
        self.assertEqual((account["email"], account["mail_to"]), ("young@example.org", "cy@example.org"))
        self.slapd.replace(dn("bob"), "pwdAccountLockedTime")
        self.assertEqual(self.company.sync(), ["reactivate bob"])
        self.assertEqual([self.company.sign_in("bob"), self.company.sign_in("dee")], ["bob", "account_inactive"])
        self.company.admin("ldap", "set", "--filter", "(!(uid=cy))")
        self.assertEqual((self.company.sign_in("cy"), self.company.sync()), (WRONG, ["deactivate cy"]))

    def test_an_administrators_deactivation_outlasts_that_of_the_sync(self) -> None:
        self.link("ann", "bob")
        self.slapd.replace(dn("ann"), "pwdAccountLockedTime", "000001010000Z")
        self.assertEqual(self.company.sync(), ["deactivate ann"])
        self.company.admin("user", "deactivate", "ann")
        self.slapd.replace(dn("ann"), "pwdAccountLockedTime")
        self.assertEqual((self.company.sync(), self.company.deactivated()), ([], ["ann"]))

    def test_email_does_not_follow_an_address_to_its_next_holder(self) -> None:
        self.link("ann", "bob")
        self.slapd.replace(dn("ann"), "mail", "lee@example.org")
        self.assertEqual(self.company.sync(), ["update ann"])
        self.slapd.change(person("next", mail="ann@example.org"))
        self.company.sync()
        self.assertEqual(self.company.browser("ann").call("account")["mail_to"], "lee@example.org")

    def test_accounts_that_are_not_linked_are_reported_and_not_doubled(self) -> None:
        self.company.create("ann")
        self.company.browser("ann", OWN_PASSWORD)
        self.company.request("user.create", name="robert", email="robert@example.org")
        self.company.admin("user", "deactivate", "robert")
        self.slapd.change(f"dn: {dn('bob')}\nchangetype: modify\nadd: mail\nmail: robert@example.org")
        self.slapd.replace(dn("ann"), "pwdAccountLockedTime", "000001010000Z")
        self.company.connect(self.slapd.url)
        self.assertEqual(self.company.sign_in("bob"), "directory_not_linked")
        self.assertIn("ann is disabled in the directory", self.company.admin("ldap", "sync")["warnings"][0])
        self.company.admin("ldap", "set", "--email-attribute", "postalCode")
        self.assertIn("check the email attribute", self.company.admin("ldap", "test")["warnings"][0])

    def test_nested_groups_give_user_groups_and_administrators(self) -> None:
        self.link("ann", "bob", "cy", "gus", "olga", "adam")
        for name, role in [("gus", "guest"), ("olga", "owner"), ("adam", "admin")]:
            self.company.request("user.role", user=name, role=role)
        self.slapd.change(
            group("staff", dn("ann"), dn("gus"), f"cn=leads,{BASE}", f"cn=unix,{BASE}", dn("nobody")),
            group("leads", f"UID=Bob, {BASE}", dn("olga"), dn("gus"), f"cn=loop,{BASE}"),
            group("loop", f"cn=leads,{BASE}"),
            f"dn: cn=unix,{BASE}\nobjectClass: posixGroup\ngidNumber: 7\nmemberUid: cy",
        )
        self.company.admin("ldap", "set", "--group", f"cn=staff,{BASE}", "--admin-group", f"cn=leads,{BASE}")
        self.assertEqual(self.company.sync("--dry-run"), ["create_group staff", "promote bob"])
        self.assertEqual(self.company.sync(), ["create_group staff", "promote bob"])
        self.assertEqual(self.company.members("staff"), ["ann", "bob", "cy", "olga"])
        self.assertEqual(self.company.users()["bob"]["role"], "admin")
        self.slapd.replace(f"cn=leads,{BASE}", "member", f"cn=loop,{BASE}")
        self.slapd.delete("olga")
        self.assertEqual(self.company.sync(), ["demote bob", "update_group staff"])
        self.assertIn("last owner", self.company.admin("ldap", "sync")["warnings"][0])
        self.assertEqual((self.company.members("staff"), self.company.deactivated()), (["ann", "cy"], []))
        for role, names in [("owner", ["olga"]), ("admin", ["adam"]), ("guest", ["gus"])]:
            self.assertEqual(list(self.company.users(role=role)), names)

    def test_a_group_in_ranges_is_read_to_its_end(self) -> None:
        server = RangeServer(["ann", "bob", "cy"])
        self.addCleanup(server.close)
        for name in server.names:
            self.company.create(name)
        self.company.connect(server.url, "--group", GROUP)
        self.company.sync()
        self.assertEqual(self.company.members("large"), server.names)
        server.stops_early = True
        with self.assertRaisesRegex(AssertionError, "only a part"):
            self.company.sync()
        self.company.admin("ldap", "remove")

    def test_a_doubtful_result_deactivates_nobody_and_raises_the_alert(self) -> None:
        def refused(cause: str) -> None:
            with self.assertRaisesRegex(AssertionError, cause):
                self.company.sync()
            self.assertEqual(self.company.deactivated(), [])

        crowd = [f"person{number}" for number in range(450)]
        self.slapd.add(*crowd)
        self.link("ann", "bob", "cy", "dee")
        self.assertEqual(self.company.admin("ldap", "sync")["people"], 454)
        self.slapd.delete("dee")
        self.company.admin("ldap", "set", "--bind-dn", dn("ann"), "--bind-password", PASSWORD)
        refused("the result is partial")
        eventually("the alert's metric rising", lambda: self.failing() == 1)
        self.company.connect(self.slapd.url, "--filter", "(uid=nobody)")
        refused("returned nobody")
        self.company.admin("ldap", "set", "--filter", "(uid=person*)")
        refused("4 of 4 linked accounts")
        self.company.admin("ldap", "set", "--filter", "")
        away = f"dn: ou=away,{BASE}\nobjectClass: referral\nobjectClass: extensibleObject"
        self.slapd.change(f"{away}\nref: {self.slapd.url}/ou=elsewhere,{BASE}")
        refused("a new referral")
        self.slapd.delete(*crowd[:200])
        refused("253 people, after 454")
        self.assertEqual(self.audited("ldap.sync.failed"), 1)
        self.assertEqual(self.company.sync("--dry-run"), ["deactivate dee"])
        self.assertEqual(self.company.sync("--accept-drop"), ["deactivate dee"])
        eventually("the alert's metric falling", lambda: self.failing() == 0)
        self.slapd.stop()
        with self.assertRaisesRegex(AssertionError, "cannot connect"):
            self.company.sync("--accept-drop")
        self.assertEqual(self.company.deactivated(), ["dee"])

    def test_two_nodes_that_sync_at_once_make_each_change_once(self) -> None:
        cluster = TwoNodes("--set", "outbound.private=true")
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.stop)
        self.company = Workspace(cluster)
        self.link("ann", "bob")
        self.slapd.delete("ann")
        operators = [node["operator"] for node in cluster.ready["nodes"] if node.get("operator")]
        self.assertEqual(len(operators), 2)

        def sync(operator: str) -> int:
            command = ["admin", "--node", operator, "ldap", "sync", "--workspace", self.company.name]
            return json.loads(run(binary(), *command))["changed"]

        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(sorted(pool.map(sync, operators * 2)), [0, 0, 0, 1])
        self.assertEqual(self.audited("ldap.user.deactivate"), 1)

    def test_the_periodic_sync_goes_on_after_a_restart(self) -> None:
        self.link("ann", "bob")
        self.company.admin("ldap", "set", "--sync-seconds", "1")
        self.addCleanup(self.company.admin, "ldap", "remove")
        self.node.stop()
        self.slapd.delete("ann")
        self.node.start("--set", "outbound.private=true", "--set", "actors.api_rate_factor=0")
        eventually("the deactivation", lambda: self.company.deactivated() == ["ann"])

    def test_leavers_are_deactivated_while_the_clock_is_paused(self) -> None:
        self.node = Node("--set", "outbound.private=true")
        self.addCleanup(self.node.close)
        self.company = Workspace(self.node)
        self.link("ann", "bob", "cy")
        self.company.admin("ldap", "set", "--sync-seconds", "1")
        self.node.stop()

        library = self.node.root / "shift.so"
        run("cc", "-shared", "-fPIC", "-o", str(library), str(CLOCK_AHEAD))
        with mock.patch.dict(os.environ, LD_PRELOAD=str(library)):
            self.node.start("--set", "outbound.private=true")
        self.assertRaisesRegex(AssertionError, "ended with 1", self.node.cluster, "health")
        for leavers in (["ann"], ["ann", "bob"]):
            self.slapd.delete(leavers[-1])
            eventually("the deactivation", lambda leavers=leavers: self.company.deactivated() == leavers)

    def test_an_erasure_removes_the_link(self) -> None:
        self.link("ann", "bob")
        erased = self.company.users()["ann"]["id"]
        self.company.admin("user", "deactivate", "ann")
        self.company.admin("user", "erase", "ann", "--confirm", "ann")
        eventually("the erasure", lambda: self.company.admin("ldap", "test", "--name=ann")["person"]["cause"] is None)
        self.assertNotEqual(self.company.attempt("ann")["user"]["id"], erased)


if __name__ == "__main__":
    unittest.main()
