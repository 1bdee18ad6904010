"""Sign-in and sync with Samba's Active Directory. Samba needs root, and the LDAP ports of 127.0.0.1."""

import base64
import re
import socket
import unittest

from directory_servers import (
    BASE,
    PASSWORD,
    READER_PASSWORD,
    Server,
    Workspace,
    make_certificates,
    replacement,
    run,
)
from node import Node

URL = "ldaps://127.0.0.1"
ADMINISTRATOR = "Administrator@example.org"
LDAPS_PORT = 636
COMPATIBLE_ACCESS = f"CN=Pre-Windows 2000 Compatible Access,CN=Builtin,{BASE}"
AUTHENTICATED_USERS = f"CN=S-1-5-11,CN=ForeignSecurityPrincipals,{BASE}"
# The set of properties that Windows shows as "account restrictions".
ACCOUNT_RESTRICTIONS = "4c164200-20c0-11d0-a768-00aa006e0529"
PORTS = [389, LDAPS_PORT, 3268, 3269]


def dn(name: str) -> str:
    return f"CN={name},CN=Users,{BASE}"


def person(name: str) -> str:
    password = base64.b64encode(f'"{PASSWORD}"'.encode("utf-16-le")).decode()
    return (
        f"dn: {dn(name)}\nobjectClass: user\nsAMAccountName: {name}\nuserPrincipalName: {name}.lee@example.org\n"
        f"displayName: {name.title()} Lee\nmail: {name}@example.org\nuserAccountControl: 512\nunicodePwd:: {password}"
    )


def group(name: str, *members: str) -> str:
    return f"dn: {dn(name)}\nobjectClass: group" + "".join(f"\nmember: {dn(member)}" for member in members)


class Samba(Server):
    def __init__(self) -> None:
        # Samba's ports are fixed. If one is taken, the tests must not talk to whatever has it.
        for port in PORTS:
            socket.create_server(("127.0.0.1", port)).close()
        super().__init__()
        make_certificates(self.root)
        options = {
            "interfaces": "127.0.0.1",
            "bind interfaces only": "yes",
            "server services": "ldap",
            "vfs objects": "dfs_samba4 acl_xattr xattr_tdb",
            "tls cafile": self.ca,
            "tls certfile": self.root / "server.pem",
            "tls keyfile": self.root / "server.key",
            "pid directory": self.root,
            "ncalrpc dir": self.root / "ncalrpc",
            "log file": self.root / "samba.log",
        }
        flags = [f"--option={name}={value}" for name, value in options.items()]
        domain = ["--realm=EXAMPLE.ORG", "--domain=EXAMPLE", "--host-name=dc", "--host-ip=127.0.0.1"]
        setup = ["--dns-backend=NONE", f"--adminpass={READER_PASSWORD}", f"--targetdir={self.root}"]
        # An empty file stands in for the machine's own configuration.
        (self.root / "empty.conf").touch()
        run("samba-tool", "domain", "provision", "-s", self.root / "empty.conf", *domain, *setup, *flags)
        configuration = self.root / "etc" / "smb.conf"
        self.start(LDAPS_PORT, "samba", "--foreground", "--debug-stdout", "-M", "single", "-s", configuration)

    def tool(self, *words: str) -> str:
        return run("samba-tool", *words, "-s", self.root / "etc" / "smb.conf")

    def change(self, *records: str) -> None:
        login = ["-x", "-H", URL, "-D", ADMINISTRATOR, "-w", READER_PASSWORD]
        run("ldapmodify", "-a", *login, text="\n\n".join(records) + "\n", env={"LDAPTLS_CACERT": self.ca})


class ActiveDirectory(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.samba = Samba()
        cls.addClassCleanup(cls.samba.close)
        cls.node = Node("--set", "outbound.private=true")
        cls.addClassCleanup(cls.node.close)

    def connect(self, url: str, *more: str) -> Workspace:
        company = Workspace(self.node)
        shown = company.connect(url, "--ca-file", self.samba.ca, *more, bind_dn=ADMINISTRATOR)
        self.assertTrue(shown["directory"]["is_active_directory"])
        return company

    def test_the_defaults_sign_people_in_by_each_of_their_names(self) -> None:
        self.samba.change(person("ann"))
        for company in [self.connect(URL), self.connect("ldap://127.0.0.1", "--start-tls", "always")]:
            for name in ["ANN", "ann.lee@example.org", "ann@example.org"]:
                self.assertEqual(company.sign_in(name), "ann")
            for name, password in [("ann", ""), ("ann", "wrong"), ("a*", PASSWORD), ("dc$", PASSWORD)]:
                self.assertEqual(company.sign_in(name, password), "invalid_credentials")
        self.samba.change(
            replacement(dn("ann"), "sAMAccountName", "anna"),
            f"dn: {dn('ann')}\nchangetype: modrdn\nnewrdn: CN=Lee\\, Anna\ndeleteoldrdn: 1",
        )
        self.assertEqual((company.sign_in("anna"), company.sync()), ("ann", []))

    def test_the_sync_follows_groups_and_leavers(self) -> None:
        names = ["bob", "cy", "dee", "eve", "fay"]
        self.samba.change(*map(person, names), group("leads", "bob"), group("staff", "cy", "leads"))
        company = self.connect(URL, "--group", dn("staff"), "--group", dn("Domain Users"), "--admin-group", dn("leads"))
        self.assertEqual([company.sign_in(name) for name in names], names)
        self.assertEqual(company.sync(), ["create_group Domain Users", "create_group staff", "promote bob"])
        self.assertEqual((company.members("staff"), company.members("Domain Users")), (["bob", "cy"], names))
        self.samba.change(replacement(dn("dee"), "userAccountControl", "514"), f"dn: {dn('eve')}\nchangetype: delete")
        self.assertEqual(company.sync(), ["deactivate dee", "deactivate eve", "update_group Domain Users"])
        self.samba.change(
            replacement(dn("dee"), "userAccountControl", "512"),
            replacement(dn("fay"), "accountExpires", "132000000000000000"),
        )
        self.assertEqual(company.sync(), ["deactivate fay", "reactivate dee", "update_group Domain Users"])

    def test_a_hardened_domain_reactivates_nobody_and_the_right_to_grant_is_named(self) -> None:
        names = ["gil", "hal", "ida"]
        self.samba.change(*map(person, [*names, "reader"]))
        company = Workspace(self.node)
        login = ["--bind-dn", dn("reader"), "--bind-password", PASSWORD, "--ca-file", self.samba.ca]
        company.admin("ldap", "set", "--url", URL, "--base-dn", BASE, *login, "--create-accounts", "true")
        self.assertEqual([company.sign_in(name) for name in names], names)
        self.samba.change(replacement(dn("gil"), "userAccountControl", "514"))
        self.assertEqual(company.sync(), ["deactivate gil"])

        self.samba.change(replacement(COMPATIBLE_ACCESS, "member"))
        self.addCleanup(self.samba.change, replacement(COMPATIBLE_ACCESS, "member", AUTHENTICATED_USERS))
        self.samba.change(replacement(dn("hal"), "userAccountControl", "514"))
        self.assertEqual((company.sync(), company.deactivated()), ([], ["gil"]))
        for verb in ("sync", "test", "show"):
            self.assertIn("Read account restrictions", " ".join(company.admin("ldap", verb)["warnings"]), verb)
        self.assertEqual([company.sign_in(name) for name in names[1:]], ["invalid_credentials", "ida"])

        reader = re.search(r"objectSid: (\S+)", self.samba.tool("user", "show", "reader"))[1]
        right = f"(OA;CI;RP;{ACCOUNT_RESTRICTIONS};;{reader})"
        self.samba.tool("dsacl", "set", f"--objectdn=CN=Users,{BASE}", f"--sddl={right}")
        self.assertEqual((company.sync(), company.admin("ldap", "sync")["warnings"]), (["deactivate hal"], []))

    def test_a_principal_name_links_and_an_expired_password_is_named(self) -> None:
        self.samba.change(person("jo"), person("kim"))
        self.samba.change(replacement(dn("jo"), "mail"), replacement(dn("kim"), "pwdLastSet", "0"))
        company = self.connect(URL)
        company.request("user.create", name="joanna", email="jo.lee@example.org")
        self.assertEqual(company.sign_in("jo"), "joanna")
        answers = [company.sign_in("kim", password) for password in (PASSWORD, "a guess")]
        self.assertEqual(answers, ["password_expired", "invalid_credentials"])


if __name__ == "__main__":
    unittest.main()
