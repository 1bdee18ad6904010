"""Runs the chart's six nodes on CASSANDRA_CONTACT, or else on POSTGRES_URL. A pod returns with a new address."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

from containers import eventually, new_address
from test_chart import ZONES, ChartTest


class ThreeZones(ChartTest):
    def test_cluster_follows_its_pods_to_new_addresses(self) -> None:
        self.namespace.issue_certificates(ZONES)
        if contact := os.environ.get("CASSANDRA_CONTACT"):
            settings = {"cassandra": {"url": f"cassandra://{contact}/chart", "timeout_ms": 20000}}
        else:
            settings = {"postgres": {"url": f"{os.environ['POSTGRES_URL']}?schema=chart"}}
        notes = self.namespace.install(zones=ZONES, settings=settings)
        job, spec = self.namespace.pod(self.namespace.migration(), "migrate", new_address())
        job.execute(" ".join(["waggle", *spec["args"]]))
        nodes = self.start({f"chat-{zone}-{ordinal}": new_address() for zone in ZONES for ordinal in (0, 1)})
        eventually(lambda: nodes["chat-a-0"].execute("waggle cluster health"))
        token, channel = self.follow_notes(notes, nodes["chat-a-0"])
        texts = []

        def post_through_each_node() -> None:
            for node in nodes.values():
                texts.append(f"message {len(texts)}")
                node.call(token, "chat.postMessage", channel=channel, text=texts[-1])
                self.assertEqual(node.texts(token, channel), texts)

        # The two steps of a rolling upgrade, the loss of a zone, and the loss of every pod.
        steps = [("-1", signal.SIGTERM), ("-0", signal.SIGTERM), ("-a-", signal.SIGKILL), ("chat", signal.SIGKILL)]
        for part, how in steps:
            names = [name for name in nodes if part in name]
            with ThreadPoolExecutor(len(names)) as pool:
                stops = [pool.submit(nodes.pop(name).stop, how) for name in names]
            if how == signal.SIGTERM:
                self.assertEqual([stop.result() for stop in stops], [0] * len(names))
                post_through_each_node()
            nodes.update(self.start({name: new_address() for name in names}))
            eventually(lambda: [node.execute("waggle cluster health") for node in nodes.values()])
            post_through_each_node()
        job.execute(" ".join(["waggle", *spec["args"]]))
