"""What a real OpenLDAP hides grants nobody access, and one person gets one account."""

import json
import unittest
import zipfile

from directory import OWN_PASSWORD, WRONG, WithDirectory, group
from directory_servers import BASE, PASSWORD, READER, Slapd, dn, person, replacement, run

NOT_LINKED = "directory_not_linked"
LOCK = "pwdAccountLockedTime"
LOCKED = "000001010000Z"
# The control with which an administrator sets an attribute that the server maintains.
RELAX_RULES = "1.3.6.1.4.1.4203.666.5.12"
# The bind account reads the attributes of a rule only while it is in this group.
READERS = f"cn=readers,{BASE}"


def hiding(attributes: str) -> str:
    return f'access to dn.subtree="ou=groups,{BASE}" attrs={attributes} by group="{READERS}" read by * none'


class WithChecks(WithDirectory):
    def warnings(self, *words: str) -> str:
        return " ".join(self.company.admin("ldap", *words)["warnings"])

    def link(self, *names: str) -> None:
        for name in names:
            self.company.create(name)
        self.company.connect(self.slapd.url)
        self.company.sync()

    def finding(self) -> dict:
        """Returns what `waggle doctor` says about this workspace's directory."""
        workspace = self.company.request("workspace.show")["id"]
        findings = self.company.request("node.doctor")["findings"]
        (finding,) = (one for one in findings if one["check"] == "directory" and workspace in one["detail"])
        return finding


class Hidden(WithChecks):
    def start_slapd(self) -> Slapd:
        rules = f'access to attrs={LOCK} by group="{READERS}" read by * none\n{hiding("member")}'
        slapd = Slapd(rules=rules)
        self.addCleanup(slapd.close)
        slapd.add("ann", "bob", "cy")
        slapd.change(group("readers", READER), f"dn: ou=groups,{BASE}\nobjectClass: organizationalUnit")
        return slapd

    def set_hidden(self, *, is_hidden: bool) -> None:
        self.slapd.replace(READERS, "member", dn("nobody") if is_hidden else READER)

    def test_a_hidden_lock_reactivates_nobody_and_every_command_names_it(self) -> None:
        self.link("ann", "bob", "cy")
        self.slapd.replace(dn("ann"), LOCK, LOCKED)
        self.assertEqual((self.company.sync(), self.finding()["status"]), (["deactivate ann"], "ok"))

        self.set_hidden(is_hidden=True)
        self.slapd.replace(dn("bob"), LOCK, LOCKED)
        self.assertEqual((self.company.sync(), self.company.deactivated()), ([], ["ann"]))
        for words in (["sync"], ["test"], ["show"], ["set", "--filter", "(uid=*)"]):
            self.assertIn(f"cannot read {LOCK}", self.warnings(*words), words)
        self.assertEqual((self.finding()["status"], self.audited("ldap.sync.failed")), ("problem", 1))

        self.set_hidden(is_hidden=False)
        self.slapd.replace(dn("ann"), LOCK)
        self.assertEqual(self.company.sync(), ["deactivate bob", "reactivate ann"])
        self.assertEqual(self.finding()["status"], "ok")

    def test_a_hidden_or_renamed_group_demotes_nobody_and_keeps_no_leaver(self) -> None:
        self.link("ann", "bob", "cy")
        leads = f"cn=leads,ou=groups,{BASE}"
        self.slapd.change(group("leads,ou=groups", dn("ann"), dn("bob")), group("admins", leads))
        self.company.admin("ldap", "set", "--group", f"cn=admins,{BASE}", "--admin-group", f"cn=admins,{BASE}")
        self.assertEqual(self.company.sync(), ["create_group admins", "promote ann", "promote bob"])

        self.set_hidden(is_hidden=True)
        self.assertEqual((self.company.sync(), self.company.members("admins")), ([], ["ann", "bob"]))
        self.assertIn("no longer shows its members", self.warnings("sync"))

        self.set_hidden(is_hidden=False)
        self.slapd.replace(leads, "member", dn("ann"))
        self.slapd.delete("cy")
        self.slapd.change(f"dn: cn=admins,{BASE}\nchangetype: modrdn\nnewrdn: cn=chiefs\ndeleteoldrdn: 1")
        self.assertEqual(self.company.sync(), ["deactivate cy"])
        self.assertIn("there is no group", self.finding()["detail"])

        self.company.admin("ldap", "set", "--group", "", "--admin-group", f"cn=chiefs,{BASE}")
        self.assertEqual(self.company.sync(), ["demote bob"])
        self.slapd.change(f"dn: {leads}\nchangetype: delete")
        self.assertEqual((self.company.sync(), self.company.sync("--accept-drop")), ([], ["demote ann"]))
        self.assertEqual(self.warnings("sync"), "")

    def test_a_user_group_follows_its_group_after_a_rename_on_either_side(self) -> None:
        self.link("ann", "bob", "cy")
        self.slapd.change(group("staff", dn("ann"), dn("bob")), group("crew", dn("cy")))
        self.company.admin("ldap", "set", "--group", f"cn=staff,{BASE}")
        self.assertEqual(self.company.sync(), ["create_group staff"])

        self.company.admin("usergroup", "change", "staff", "--name", "crew")
        self.slapd.replace(f"cn=staff,{BASE}", "member", dn("ann"))
        self.assertEqual((self.company.sync(), self.company.members("crew")), (["update_group staff"], ["ann"]))

        self.company.admin("ldap", "set", "--group", f"cn=crew,{BASE}", "--group", f"cn=staff,{BASE}")
        self.assertIn("follows another group", self.warnings("sync"))
        self.assertEqual(self.company.members("crew"), ["ann"])

        self.slapd.change(f"dn: cn=staff,{BASE}\nchangetype: modrdn\nnewrdn: cn=team\ndeleteoldrdn: 1")
        self.company.admin("ldap", "set", "--group", f"cn=team,{BASE}", "--group", f"cn=crew,{BASE}")
        self.assertEqual(self.company.sync(), ["create_group crew", "update_group team"])
        groups = {one["name"]: one["handle"] for one in self.company.request("usergroup.list")["usergroups"]}
        self.assertEqual((groups, self.company.members("team")), ({"team": "staff", "crew": "crew"}, ["ann"]))


class Accounts(WithChecks):
    def load(self, **users: dict[str, str]) -> None:
        """Imports Mattermost's users, each with further fields."""
        lines = [{"type": "version", "version": 1}]
        lines += [{"type": "user", "user": {"username": name, **fields}} for name, fields in users.items()]
        path = self.slapd.root / "export.zip"
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr("import.jsonl", "".join(json.dumps(line) + "\n" for line in lines))
        self.company.admin("import", str(path))

    def test_an_account_that_is_not_linked_is_reported_when_its_entry_goes(self) -> None:
        self.company.create("bob", "admin")
        self.link("ann")
        self.slapd.delete("bob")
        self.assertIn("bob is gone from the directory", self.warnings("sync"))
        self.assertIn("stay active: 1", self.finding()["detail"])

        self.company.admin("ldap", "unlink", "bob")
        self.assertEqual((self.warnings("sync"), self.finding()["status"]), ("", "ok"))

    def test_each_address_of_an_entry_links_unless_it_is_in_doubt(self) -> None:
        self.slapd.add("cy", "dee")
        for name, addresses in {"ann": ["lee", "ann"], "bob": ["bob", "robert"]}.items():
            self.slapd.replace(dn(name), "mail", *(f"{address}@example.org" for address in addresses))
        # cy's earlier entry is disabled, and dee has taken the address of a disabled colleague.
        self.slapd.change(person("cy-old", mail="cy@example.org"), person("eve"))
        self.slapd.replace(dn("dee"), "mail", "eve@example.org")
        for name in ("cy-old", "eve"):
            self.slapd.replace(dn(name), LOCK, LOCKED)
        for name in ("ann", "bob", "robert", "cy", "eve"):
            self.company.create(name)

        self.company.connect(self.slapd.url)
        handles = [self.company.sign_in(name) for name in ("ann", "bob", "cy", "dee")]
        self.assertEqual(handles, ["ann", NOT_LINKED, "cy", NOT_LINKED])
        self.company.sync()
        self.assertEqual(self.company.users()["ann"]["email"], "ann@example.org")

    def test_an_export_names_the_entry_of_a_person_whose_address_has_changed(self) -> None:
        self.slapd.add("cy", "dee")
        login = ["-x", "-H", self.slapd.url, "-D", f"cn=root,{BASE}", "-w", "root", "-LLL"]
        uuid = run("ldapsearch", *login, "-b", dn("bob"), "entryUUID").split()[-1]
        self.load(
            ann={"email": "ann@old.example", "auth_service": "ldap", "auth_data": "ann"},
            robert={"email": "robert@old.example", "auth_service": "ldap", "auth_data": uuid},
            # The name cy has passed to a newcomer.
            cy={"email": "dee@example.org", "auth_service": "ldap", "auth_data": "cy"},
        )
        self.company.connect(self.slapd.url)
        handles = [self.company.sign_in(name) for name in ("ann", "bob", "cy", "dee")]
        self.assertEqual(handles, ["ann", "robert", NOT_LINKED, "cy"])

    def test_a_newcomer_does_not_get_the_account_of_an_imported_leaver_with_the_same_address(self) -> None:
        self.load(ann={"email": "ann@example.org", "auth_service": "ldap", "auth_data": "0f" * 16})
        self.company.connect(self.slapd.url)
        self.assertEqual(self.company.sign_in("ann"), NOT_LINKED)
        self.assertIn("ann is gone from the directory", self.warnings("sync"))

        self.company.admin("ldap", "link", "ann", "--name", "ann")
        self.assertEqual(self.company.sign_in("ann"), "ann")

    def test_a_namesake_is_refused_until_an_owner_or_operator_links_the_account(self) -> None:
        olga = self.owner()
        for name in ("ann", "bob"):
            self.company.request("user.create", name=name, email=f"{name}@old.example")
        self.company.browser("bob", OWN_PASSWORD)
        self.company.connect(self.slapd.url)
        self.assertEqual([self.company.sign_in(name) for name in ("ann", "bob")], [NOT_LINKED] * 2)
        self.assertIn("ann cannot sign in until the account ann is linked", self.warnings("sync"))

        self.assertNotIn("error", olga.call("admin/ldap.link", user="ann", name="ann"))
        self.assertIn("has been used", olga.call("admin/ldap.link", user="bob", name="bob")["message"])
        with self.assertRaisesRegex(AssertionError, "linked to another account"):
            self.company.admin("ldap", "link", "bob", "--name", "ann")
        self.company.admin("ldap", "link", "bob", "--name", "bob")
        self.assertEqual([self.company.sign_in(name) for name in ("ann", "bob")], ["ann", "bob"])
        self.assertEqual(self.company.sign_in("bob", OWN_PASSWORD), WRONG)
        self.assertEqual(sorted(self.company.users()), ["ann", "bob", "olga"])


class Details(WithChecks):
    def test_a_name_for_signing_in_is_no_full_name(self) -> None:
        self.slapd.replace(dn("ann"), "cn", "ann")
        self.slapd.replace(dn("ann"), "givenName", "Annika")
        self.link("ann")
        self.assertEqual(self.company.users()["ann"]["real_name"], "Annika Lee")

    def test_primary_groups_count_and_groups_of_one_name_stay_apart(self) -> None:
        posix = "objectClass: posixAccount\nuidNumber: 1\ngidNumber: 7\nhomeDirectory: /srv/cy"
        self.slapd.change(f"{person('cy')}\n{posix}", f"dn: ou=north,{BASE}\nobjectClass: organizationalUnit")
        self.slapd.change(f"dn: cn=staff,{BASE}\nobjectClass: posixGroup\ngidNumber: 7\nmemberUid: ann")
        self.slapd.change(group("staff,ou=north", dn("bob")))
        self.link("ann", "bob", "cy")
        self.company.admin("ldap", "set", "--group", f"cn=staff,{BASE}", "--group", f"cn=staff,ou=north,{BASE}")
        self.company.sync()
        self.assertEqual([self.company.members(name) for name in ("staff", "staff (north)")], [["ann", "cy"], ["bob"]])

    def test_only_the_right_password_learns_that_it_has_expired(self) -> None:
        policy = f"cn=policy,{BASE}"
        self.slapd.change(
            f"dn: {policy}\nobjectClass: device\nobjectClass: pwdPolicy\npwdAttribute: 2.5.4.35\npwdMaxAge: 60"
        )
        self.slapd.replace(dn("ann"), "pwdPolicySubentry", policy)
        change = replacement(dn("ann"), "pwdChangedTime", "20200101000000Z")
        self.slapd.change(change.replace("\nchangetype", f"\ncontrol: {RELAX_RULES}\nchangetype"))
        self.company.connect(self.slapd.url)
        self.assertEqual(
            [self.company.sign_in("ann", one) for one in (PASSWORD, "a guess")], ["password_expired", WRONG]
        )

    def test_a_servers_own_certificate_can_be_pinned(self) -> None:
        secure = self.start_slapd(has_tls=True)
        other = self.start_slapd(has_tls=True)
        url = secure.tls_url.replace("127.0.0.1", "localhost")
        with self.assertRaisesRegex(AssertionError, "TLS handshake failed"):
            self.company.connect(url, "--ca-file", str(other.root / "server.pem"))
        self.company.connect(url, "--ca-file", str(secure.root / "server.pem"))
        self.assertEqual(self.company.sign_in("ann"), "ann")


if __name__ == "__main__":
    unittest.main()
