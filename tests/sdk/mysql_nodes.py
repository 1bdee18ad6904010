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
        self.assert_refused(f"waggle:{PASSWORD}@tcp(127.0.0.1:{database.port})/waggle", "write it as mysql://")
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

    def test_an_idle_node_names_the_cause_of_an_outage_and_no_confirmed_loss(self) -> None:
        server = Server(self)
        server.sql("SET GLOBAL completion_type = 'CHAIN'")
        node = self.chat("--store", server.url)
        node.stop()
        self.waggle("admin", "store", "mark-restored", server.url)
        node.start("--store", server.url)
        cluster = "cluster", "--node", str(node.root / "data")
        self.waggle(*cluster, "confirm-restore")
        self.assertNotIn("the primary has changed", node.log())

        def health() -> str:
            return self.waggle(*cluster, "health", fails=None)

        server.sql("SET GLOBAL read_only = 1")
        wait_for(lambda: "The server is read-only" in health(), "the health check")
        self.waggle(*cluster, "health", fails=True)
        server.sql("SET GLOBAL read_only = 0")
        wait_for(lambda: "the cluster is healthy" in health(), "the recovery")

        server.sql("ALTER USER waggle IDENTIFIED BY 'other'")
        server.restart()
        wait_for(lambda: "Access denied" in health(), "the cause in the health check")
        self.assertIn("Access denied", node.log())
        self.assertNotIn("went back in time", health())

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
        self.check(database.url, "--all-rows")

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

    def test_the_check_finds_rows_that_a_dump_has_lost(self) -> None:
        database = new_database()
        node = self.chat("--store", database.url)
        for word in ("first", "zebra", "last"):
            parent = node.post(word)
            node.client.chat_postMessage(channel=node.channel, thread_ts=parent, text=word.upper())
        node.stop()
        self.check(database.url, "--all-rows")

        # The first byte of a key is the kind of its row: an event, a message, a reply or its parent's time.
        dump = database.dump()
        for kind, word in ((64, "zebra"), (80, "zebra"), (80, "first"), (80, ""), (81, "ZEBRA"), (82, "")):
            database.sql(dump)
            database.sql(f"DELETE FROM waggle_rows WHERE ASCII(k) = {kind} AND LOCATE('{word}', v)")
            self.assertIn("1 logs lack events or messages", self.check(database.url, "--all-rows", fails=True))

    def test_the_check_accepts_what_retention_has_removed(self) -> None:
        database = new_database()
        node = self.chat("--store", database.url, "--set=actors.retention_interval_ms=200")
        node.client.chat_postMessage(channel=node.channel, thread_ts=node.post("old"), text="old reply")
        node.admin("workspace", "retention", "1s", "--workspace", "demo")
        wait_for(lambda: not holds(database, "old reply"), "the rows to go")
        node.admin("workspace", "retention", "forever", "--workspace", "demo")
        node.post("new")
        self.check(database.url, "--all-rows")

    def test_a_node_refuses_its_database_once_that_is_empty(self) -> None:
        database = new_database()
        node = self.chat("--store", database.url)
        node.post("lost")
        node.stop()
        database.sql("DROP TABLE waggle_rows")

        data = node.root / "data"
        refusal = self.waggle("serve", f"--data={data}", "--listen=127.0.0.1:0", "--store", database.url, fails=True)
        self.assertIn("is empty, although this node has written to it", refusal)
        other = self.chat()
        self.move(other, str(other.root / "data"), database.url)

        other.stop()
        database.sql("DROP TABLE waggle_rows")
        (data / "last-writes.json").unlink()
        node.start("--store", database.url)


class ThroughPostgres(CopyTest):
    def test_a_store_moves_from_postgres_to_mysql_and_back(self) -> None:
        first = postgres.Server(self).url
        second = new_database().url
        node = self.chat("--store", first)
        self.move(node, first, second)
        self.move(node, second, f"{first}?schema=back")
