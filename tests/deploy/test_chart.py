"""Installs the Helm chart on a real API server, and starts nodes from the objects that the server then holds."""

import re
import signal
import unittest

from api_server import Namespace
from containers import ROOT, Container, eventually, new_address, write_certificate

ZONES = ["a", "b", "c"]


class ChartTest(unittest.TestCase):
    def setUp(self) -> None:
        self.namespace = Namespace()

    def start(self, addresses: dict[str, str]) -> dict[str, Container]:
        """Starts these pods together, and waits until their probes succeed."""
        pods = {}
        for name, address in addresses.items():
            owner = self.namespace.get(f"statefulset/{name.rpartition('-')[0]}")
            node, spec = pods[name] = self.namespace.pod(owner, name, address)
            node.start(spec["args"])
            self.addCleanup(node.stop, signal.SIGKILL)
        for node, spec in pods.values():
            ports = {port["name"]: port["containerPort"] for port in spec["ports"]}
            for probe in (spec[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")):
                url = f"{probe['scheme'].lower()}://{node.address}:{ports[probe['port']]}{probe['path']}"
                eventually(lambda node=node, url=url: node.get(url))
            self.assertIn(b"waggle_node_info", node.get(f"http://{node.address}:{ports['metrics']}/metrics"))
        return {name: node for name, (node, _) in pods.items()}

    def follow_notes(self, notes: str, node: Container) -> tuple[str, str]:
        """Runs the commands that Helm has printed. Returns the owner's token and a new channel."""
        outputs = [node.execute(command) for command in re.findall(r"waggle admin .*", notes)]
        self.assertIn("https://chat.example.com/", outputs[-1])
        token = node.execute("waggle admin token create --workspace acme --user admin")
        return token, node.call(token, "conversations.create", name="deployed")["channel"]["id"]


class Chart(ChartTest):
    def test_one_node_serves_tls(self) -> None:
        address, directory = new_address(), self.namespace.directory
        write_certificate(address, directory / "cert", directory / "key")
        self.namespace.run("kubectl create secret tls clients --cert=cert --key=key")
        settings = {"storage": {"cache_bytes": 1 << 30, "verify_on_open": False}, "gateway": {"trusted": ["::1"]}}
        notes = self.namespace.install(tlsSecret="clients", settings=settings)
        node = self.start({"chat-0": address})["chat-0"]
        token, channel = self.follow_notes(notes, node)
        node.call(token, "chat.postMessage", channel=channel, text="installed")
        self.assertEqual(node.texts(token, channel), ["installed"])
        self.assertEqual(node.stop(), 0)

    def test_server_accepts_three_zones_and_their_upgrade(self) -> None:
        namespace = self.namespace
        namespace.issue_certificates(ZONES)
        values = {"zones": ZONES, "settings": {"cassandra": {"url": "cassandra://127.0.0.1/waggle"}}}
        namespace.install(**values, monitoring={"enabled": True})
        namespace.pod(namespace.migration(), "migrate", new_address())
        budget = namespace.get("poddisruptionbudget/chat")["spec"]["selector"]["matchLabels"]
        for zone, cell in zip(ZONES, namespace.get("statefulsets")["items"], strict=True):
            namespace.pod(cell, f"chat-{zone}-0", new_address())
            self.assertEqual(cell["spec"]["template"]["spec"]["nodeSelector"], {"topology.kubernetes.io/zone": zone})
            self.assertLess(budget.items(), cell["spec"]["template"]["metadata"]["labels"].items())
        self.assertNotIn("authority.key", namespace.get("secret/chat-a-credentials")["data"])
        groups = namespace.get("prometheusrule/chat")["spec"]["groups"]
        alerts = [rule["alert"] for group in groups for rule in group["rules"] if "alert" in rule]
        self.assertEqual(
            alerts, re.findall(r"- alert: (\w+)", (ROOT / "cells/config/monitoring/rules.yml").read_text())
        )

        namespace.install(**values, image={"tag": "next"}, heldZones=["b", "c"])
        updates = [cell["spec"]["updateStrategy"]["rollingUpdate"] for cell in namespace.get("statefulsets")["items"]]
        self.assertEqual([update["partition"] for update in updates], [0, 2, 2])
        self.assertNotIn("Job", namespace.run("helm get hooks chat"))

    def test_invalid_values_are_named_and_install_nothing(self) -> None:
        for name, value in {
            "publicUrl": "",
            "zones": ZONES,
            "heldZones": ["d"],
            "nodesPerZone": 1,
            "replicas": 3,
        }.items():
            self.assertRaisesRegex(ChildProcessError, name, self.namespace.install, **{name: value})
        self.assertEqual(self.namespace.get("statefulsets,services")["items"], [])
