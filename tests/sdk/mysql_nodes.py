"""Nodes on MySQL: their connections, and erasure, copies and restores of their data."""

import json
import shutil

import postgres
from machines import wait_for
from mysql import Database, Server, new_database
from node import STEP_MAX_S
from postgres import PASSWORD, PostgresTest, issue
from postgres_data import CopyTest, WentBackTest


def holds(database: Database, word: str) -> bool:
    return database.sql(f"SELECT COUNT(*) FROM waggle_rows WHERE LOCATE('{word}', v)") != "0"


class Connections(PostgresTest):
    def test_each_mistake_in_the_url_gets_its_remedy(self) -> None:
        database = new_database()
        self.assert_refused(database.url.replace(PASSWORD, f"wrong-{PASSWORD}"), "Check the user in mysql.url")
        self.assert_refused(database.url.replace(database.name, "other"), "Run GRANT")
        self.assert_refused(f"{database.url}?useSSL=true", "its only parameters are")
        self.assert_refused(f"jdbc:{database.url}", "write it as mysql://")
        self.assert_refused(f"{database.url}?ssl-ca={__file__}", "is not a PEM file")
        database.sql("CREATE TABLE waggle_rows (id INT)")
        self.assert_refused(database.url, "another program's")

    def test_tls_checks_the_authority_and_the_host(self) -> None:
        server = Server(self)
        data = server.folder / "data"
        authority = issue(self.folder / "ca.pem")
        server.sql("ALTER USER waggle REQUIRE SSL")
        self.check(server.url)
        self.check(f"{server.url}?ssl-mode=DISABLED", fails=True)

        # The certificate that MySQL makes for itself names no host.
        self.check(f"{server.url}?ssl-ca={data}/ca.pem")
        self.assert_refused(f"{server.url}?ssl-ca={data}/ca.pem&ssl-mode=VERIFY_IDENTITY", "alternative names")
        self.assert_refused(f"{server.url}?ssl-ca={authority}", "server's authority")
        self.assert_refused(f"{server.url}?ssl-mode=VERIFY_IDENTITY", "server's authority")

        certificate = issue(self.folder / "server.pem", authority)
        shutil.copy(certificate, data / "server-cert.pem")
        shutil.copy(certificate.with_suffix(".key"), data / "server-key.pem")
        shutil.copy(authority, data / "ca.pem")
        server.sql("ALTER INSTANCE RELOAD TLS; ALTER USER waggle REQUIRE X509")
        url = f"{server.url}?ssl-ca={authority}&ssl-mode=VERIFY_IDENTITY"
        self.check(url, fails=True)

        client = issue(self.folder / "client.pem", authority)
        url += f"&ssl-cert={client}&ssl-key={client.with_suffix('.key')}"
        node = self.chat("--store", url)
        node.post("encrypted")
        self.assertEqual(node.texts(), ["encrypted"])

        server.sql("SET GLOBAL sync_binlog = 0")
        self.assertIn("Set sync_binlog to 1", self.check(url, fails=True))
        health = "cluster", "health", "--node", str(node.root / "data")
        wait_for(lambda: "sync_binlog" in self.waggle(*health, fails=None), "the health check")
        self.waggle(*health, fails=True)

    def test_the_log_names_a_password_that_no_longer_works(self) -> None:
        server = Server(self)
        node = self.chat("--store", server.url)
        server.sql("ALTER USER waggle IDENTIFIED BY 'other'")
        server.restart()
        wait_for(lambda: "Access denied" in node.log(), "the cause in the log")

    def test_an_administrator_can_create_the_table_for_a_user_who_may_not(self) -> None:
        database = new_database()
        migrate = "admin", "store", "migrate", "--store", database.url
        database.sql(f"REVOKE CREATE ON {database.name}.* FROM waggle")
        self.assertIn("Run GRANT", self.waggle(*migrate, fails=True))

        database.sql(self.waggle(*migrate, "--dry-run"))
        self.assertIn("up to date", self.waggle(*migrate))
        checked = json.loads(self.check(database.url, "--json", "--all-rows"))
        self.assertEqual((checked["ok"], checked["schema_version"], checked["is_vitess"]), (True, 1, False))
        self.chat("--store", database.url).post("allowed")


class Data(CopyTest, WentBackTest):
    def test_a_store_moves_in_and_out_and_deleted_text_leaves_it(self) -> None:
        node = self.chat()
        database = new_database()
        data = str(node.root / "data")
        self.assertIn("holds no data", self.copy(database.url, str(self.folder / "elsewhere"), fails=True))
        self.move(node, data, database.url)
        self.assertIn("is in use by 1 other", self.copy(database.url, str(self.folder / "elsewhere"), fails=True))

        stamp = node.post("aardvark")
        self.assertTrue(holds(database, "aardvark"))
        node.client.chat_delete(channel=node.channel, ts=stamp)
        self.assertFalse(holds(database, "aardvark"))

        node.stop()
        self.assertIn("is not empty", self.copy(data, database.url, fails=True))
        (node.root / "data").rename(self.folder / "old")
        node.start("--store", database.url)
        self.move(node, database.url, data)

    def test_a_running_node_exits_when_a_dump_is_loaded_and_then_continues_from_it(self) -> None:
        database = new_database()
        node = self.chat("--store", database.url)
        node.post("note kept")
        dump = database.dump()
        lost_seq = self.post_what_is_lost(node)

        database.sql(dump)
        node.process.communicate(timeout=STEP_MAX_S)
        self.assertIn("the database went back in time", node.log())
        node.start("--store", database.url)
        self.assert_continues(node, lost_seq)


class ThroughPostgres(CopyTest):
    def test_a_store_moves_from_postgres_to_mysql_and_back(self) -> None:
        first = postgres.Server(self).url
        second = new_database().url
        node = self.chat("--store", first)
        self.move(node, first, second)
        self.move(node, second, f"{first}?schema=back")
