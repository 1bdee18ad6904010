"""Data on PostgreSQL: its erasure, copies between engines, storing regions, and a database that goes back in time."""

import json
import os
import time
from collections.abc import Iterator
from unittest import mock

import storing_regions
from machines import wait_for
from node import STEP_MAX_S
from postgres import Chat, Database, PostgresTest, Server
from websockets.sync.client import connect


def holds(database: Database, word: str) -> bool:
    """Returns whether any row of any table contains a word."""
    return word.encode().hex() in database.tool("pg_dump", "--data-only")


class Erasure(PostgresTest):
    def test_edited_deleted_and_expired_text_leaves_all_tables(self) -> None:
        database = self.database()
        node = self.chat("--store", database.url, "--set=actors.retention_interval_ms=200")
        stamps = {word: node.post(word) for word in ("aardvark", "bandicoot", "capybara")}
        self.assertTrue(all(holds(database, word) for word in stamps))
        node.client.chat_update(channel=node.channel, ts=stamps["aardvark"], text="dormouse")
        node.client.chat_delete(channel=node.channel, ts=stamps["bandicoot"])
        self.assertEqual([word for word in stamps if holds(database, word)], ["capybara"])
        self.assertEqual(node.texts(), ["dormouse", "capybara"])

        node.admin("workspace", "retention", "1s", "--workspace", "demo")
        wait_for(lambda: not node.texts(), "the messages to expire")
        wait_for(lambda: not holds(database, "capybara") and not holds(database, "dormouse"), "their rows to go")
        node.admin("workspace", "retention", "forever", "--workspace", "demo")
        node.stop()
        node.start("--store", database.url)
        node.post("echidna")
        self.assertEqual(node.texts(), ["echidna"])
        self.check(database.url, "--all-rows")


class CopyTest(PostgresTest):
    def copy(self, source: str, target: str, *, fails: bool = False) -> str:
        return self.waggle("admin", "store", "copy", "--from", source, "--to", target, fails=fails)

    def move(self, node: Chat, source: str, target: str) -> None:
        """Adds a thread to a node's store, and restarts the node on a copy. It must show the same messages."""
        # The database's encoding has neither NUL nor the last two characters.
        parent = node.post("moved \0 å 語 🐝")
        node.client.reactions_add(channel=node.channel, timestamp=parent, name="tea")
        node.client.chat_postMessage(channel=node.channel, thread_ts=parent, text="reply")
        before = node.messages()
        node.stop()
        self.copy(source, target)
        node.start(*(["--store", target] if "://" in target else []))
        self.assertEqual(node.messages(), before)
        wait_for(lambda: len(node.found("moved")) == len(before), "the search index")


class Copies(CopyTest):
    def test_embedded_store_moves_in_and_out(self) -> None:
        node, url = self.chat(), self.database().url
        data, elsewhere = str(node.root / "data"), str(self.folder / "elsewhere")
        self.assertIn("holds no data", self.copy(url, elsewhere, fails=True))
        self.assertIn("Stop all nodes", self.copy(data, url, fails=True))
        self.move(node, data, url)
        self.assertIn("is in use by 1 other", self.copy(url, elsewhere, fails=True))
        node.stop()
        self.assertIn("is not empty", self.copy(data, url, fails=True))
        self.assertIn("uses-database", self.waggle("serve", f"--data={data}", "--listen=127.0.0.1:0", fails=True))
        self.assertIn("name that URL", self.waggle("admin", "store", "mark-restored", data, fails=True))
        self.assertIn("is not empty", self.copy(url, data, fails=True))
        (node.root / "data").rename(self.folder / "old")
        node.start("--store", url)
        self.move(node, url, data)
        node.post("back")
        self.assertEqual(len(node.texts()), 3)


class ThroughCassandra(CopyTest):
    def test_store_moves_to_cassandra_and_back(self) -> None:
        real = {"WAGGLE": os.environ["WAGGLE_REAL"], "WAGGLE_CASSANDRA__TIMEOUT_MS": "20000"}
        self.enterContext(mock.patch.dict(os.environ, real))
        url, keyspace = Server(self).url, f"cassandra://{os.environ['CASSANDRA_CONTACT']}/through_{os.getpid()}"
        node = self.chat("--store", url)
        self.move(node, url, keyspace)
        self.move(node, keyspace, f"{url}?schema=back")


class WentBackTest(PostgresTest):
    def frames(self, node: Chat, seq: int) -> Iterator[dict]:
        """Resumes the channel with the native protocol, and yields the server's frames."""
        url, headers = f"ws://127.0.0.1:{node.port}/connect", {"Authorization": f"Bearer {node.token}"}
        deadline = time.monotonic() + STEP_MAX_S
        with connect(url, subprotocols=["waggle.v1.json"], additional_headers=headers, max_queue=None) as socket:
            socket.send(json.dumps({"id": "1", "hello": {"cursors": [{"channel": node.channel, "seq": seq}]}}))
            while True:
                yield json.loads(socket.recv(deadline - time.monotonic()))

    def resume(self, node: Chat, seq: int, last: str) -> list[tuple[int, str]]:
        """Returns the channel's posts and skips after a cursor, up to the post `last`, each with its seq."""
        seen = []
        for frame in self.frames(node, seq):
            if frame.get("skipTo", {}).get("channel") == node.channel:
                seen.append((int(frame["skipTo"]["seq"]), "skip_to"))
            if frame.get("deliver", {}).get("channel") == node.channel:
                posts = [event for event in frame["deliver"]["events"] if "posted" in event]
                seen += [(int(event["seq"]), event["posted"]["content"]["text"]) for event in posts]
            if seen and seen[-1][1] == last:
                break
        return seen

    def post_what_is_lost(self, node: Chat) -> int:
        """Returns the seq of a post that a client and the search index have seen."""
        node.post("note lost")
        wait_for(lambda: node.found("lost"), "the search index")
        seq = self.resume(node, 0, "note lost")[-1][0]
        self.assertEqual(self.resume(node, seq - 1, "note lost"), [(seq, "note lost")])
        return seq

    def assert_continues(self, node: Chat, lost_seq: int) -> None:
        texts = ["note kept", "note new", "note newer"]
        for text in texts[1:]:
            node.post(text)
        self.assertEqual(node.texts(), texts)
        self.assertIn((lost_seq, "note new"), self.resume(node, 0, texts[-1]))
        self.assertEqual(self.resume(node, lost_seq, texts[-1]), [(lost_seq + 1, "skip_to"), (lost_seq + 1, texts[-1])])
        wait_for(lambda: node.found("note") == texts, "the search index to have the new messages")
        self.assertEqual(node.found("lost"), [])


class LaggingReplica(WentBackTest):
    def test_running_node_exits_and_continues_from_the_replica(self) -> None:
        primary = Server(self)
        replica = Server(self, primary)
        store = "--store", primary.url_of(primary.host, replica.host)
        node = self.chat(*store)
        node.post("note kept")
        primary.wait_for_standbys(1)
        replica.ctl("stop")
        lost_seq = self.post_what_is_lost(node)
        primary.crash()
        replica.ctl("start")
        replica.ctl("promote")
        node.process.communicate(timeout=STEP_MAX_S)
        # The packaged service restarts only after a failure.
        self.assertGreater(node.process.returncode, 0)
        self.assertIn("the database went back in time", node.log())
        node.start(*store)
        self.assert_continues(node, lost_seq)


class Restores(WentBackTest):
    def test_stopped_node_notices_a_restored_dump(self) -> None:
        database, dump = self.database(), self.folder / "dump"
        node = self.chat("--store", database.url)
        node.post("note kept")
        database.tool("pg_dump", "--format=custom", "--file", dump)
        lost_seq = self.post_what_is_lost(node)
        node.stop()
        database.tool("pg_restore", "--clean", dump)
        node.start("--store", database.url)
        self.assert_continues(node, lost_seq)

    def test_stopped_node_notices_a_recovery_to_a_point_in_time(self) -> None:
        primary = Server(self)
        restored = Server(self, primary)
        restored.sql(
            "ALTER SYSTEM SET recovery_target_name = 'kept'; ALTER SYSTEM SET recovery_target_action = promote"
        )
        restored.ctl("stop")
        node = self.chat("--store", primary.url)
        node.post("note kept")
        primary.sql("SELECT pg_create_restore_point('kept')")
        lost_seq = self.post_what_is_lost(node)
        node.stop()
        restored.ctl("start")
        wait_for(lambda: restored.sql("SELECT pg_is_in_recovery()") == "f", "the recovery to end")
        node.start("--store", restored.url)
        self.assert_continues(node, lost_seq)


class Regions(storing_regions.Regions, PostgresTest):
    def survive_on_two_servers(self, mode: str) -> None:
        second = Server(self)
        stores = "--store", self.database().url, f"--region-set=region-2:postgres.url={second.url}"
        self.start(*storing_regions.REGIONS, *storing_regions.SETTINGS, *stores)
        self.survive(mode, database=lambda runs: second.ctl("start") if runs else second.crash())
        self.assertTrue(holds(second, "promoted"))

    def test_each_region_needs_only_its_own_server(self) -> None:
        self.survive_on_two_servers("async")

    def test_failover_in_sync_mode_loses_nothing(self) -> None:
        self.survive_on_two_servers("sync")
