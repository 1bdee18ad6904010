"""Installs the Helm chart on a real API server, and starts nodes from the objects that the server then holds."""

import re
import signal
import unittest

from api_server import Namespace
from containers import ROOT, Container, eventually, new_address, write_certificate

ZONES = ["a", "b", "c"]
CASSANDRA = {"cassandra": {"url": "cassandra://127.0.0.1/waggle"}}
POSTGRES = {"postgres": {"url": "postgres://waggle@127.0.0.1/waggle"}}


def ids_of(owner: dict) -> list[int | None]:
    context = owner["spec"]["template"]["spec"]["securityContext"]
    return [context.get(field) for field in ("runAsUser", "runAsGroup", "fsGroup")]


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

    def test_node_runs_as_another_user_and_reads_an_extra_volume(self) -> None:
        address, directory = new_address(), self.namespace.directory
        write_certificate(address, directory / "cert", directory / "key")
        self.namespace.run("kubectl create secret generic own --from-file=cert --from-file=key")
        notes = self.namespace.install(
            userId=1000680000,
            groupId=0,
            extraVolumes=[{"name": "own", "secret": {"secretName": "own"}}],
            extraVolumeMounts=[{"name": "own", "mountPath": "/etc/waggle/own"}],
            settings={"gateway": {"tls_cert": "/etc/waggle/own/cert", "tls_key": "/etc/waggle/own/key"}},
        )
        owner = self.namespace.get("statefulset/chat")
        self.assertEqual(ids_of(owner), [1000680000, 0, 0])
        node, spec = self.namespace.pod(owner, "chat-0", address)
        node.start(spec["args"])
        self.addCleanup(node.stop, signal.SIGKILL)
        eventually(lambda: node.get(f"https://{address}:8065/readyz"))
        self.follow_notes(notes, node)

    def test_nodes_and_migration_get_the_account_annotations_and_volumes(self) -> None:
        namespace, role = self.namespace, {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/chat"}
        namespace.install(
            settings=CASSANDRA,
            serviceAccount={"create": True, "annotations": role},
            userId="auto",
            groupId="auto",
            statefulSetAnnotations={"of": "set"},
            podAnnotations={"of": "node"},
            migrationPodAnnotations={"of": "migration"},
            extraVolumes=[{"name": "ca", "configMap": {"name": "ca"}}],
            extraVolumeMounts=[{"name": "ca", "mountPath": "/etc/waggle/ca"}],
        )
        self.assertLess(role.items(), namespace.get("serviceaccount/chat")["metadata"]["annotations"].items())
        nodes = namespace.get("statefulset/chat")
        self.assertEqual(nodes["metadata"]["annotations"]["of"], "set")
        for name, owner in {"node": nodes, "migration": namespace.migration()}.items():
            template = owner["spec"]["template"]
            self.assertEqual(template["metadata"]["annotations"], {"of": name})
            # The migration runs before the chart's account exists.
            self.assertEqual(template["spec"].get("serviceAccountName"), "chat" if owner is nodes else None)
            self.assertEqual(ids_of(owner), [None] * 3)
            self.assertIn("ca", [volume["name"] for volume in template["spec"]["volumes"]])
            self.assertIn(
                {"name": "ca", "mountPath": "/etc/waggle/ca"}, template["spec"]["containers"][0]["volumeMounts"]
            )

        # Null removes a default, as `--reuse-values` does for a value that the installed chart lacks.
        namespace.install(settings=CASSANDRA, serviceAccount={"name": "existing"}, userId=None, groupId=None)
        for owner in (namespace.get("statefulset/chat"), namespace.migration()):
            self.assertEqual(owner["spec"]["template"]["spec"]["serviceAccountName"], "existing")
            self.assertEqual(ids_of(owner), [65532] * 3)
        self.assertEqual([it["metadata"]["name"] for it in namespace.get("serviceaccounts")["items"]], ["default"])

    def test_server_accepts_three_zones_and_their_upgrade(self) -> None:
        namespace = self.namespace
        namespace.issue_certificates(ZONES)
        values = {"zones": ZONES, "settings": POSTGRES}
        namespace.install(**values, monitoring={"enabled": True})
        migration = namespace.migration()
        namespace.pod(migration, "migrate", new_address())
        # Older nodes make the migration fail, so neither tool may run it before an upgrade.
        hooks = {"helm.sh/hook": "pre-install,post-upgrade", "argocd.argoproj.io/hook": "PostSync"}
        self.assertLess(hooks.items(), migration["metadata"]["annotations"].items())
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
            "settings": CASSANDRA | POSTGRES,
            "userId": 0,
            "podAnnotations": {"scrape": True},
            "serviceAccount": {"annotations": {"role": "chat"}},
            "extraVolumes": [{"name": "data", "emptyDir": {}}],
        }.items():
            self.assertRaisesRegex(ChildProcessError, name, self.namespace.install, **{name: value})
        self.assertEqual(self.namespace.get("statefulsets,services")["items"], [])
