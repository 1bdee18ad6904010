"""Checks how tests/benches/publish turns samples into pages."""

import importlib
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

BENCHES = pathlib.Path(__file__).resolve().parents[1] / "benches"
sys.path.append(str(BENCHES))
render = importlib.import_module("render")

SAMPLES = {"a-b": {"ms": [3, 1, 2], "rate.ours": [4000, 6000, 9000], "rate.peer": [2000, 1000, 3000]}, "absent": None}
IDENTITY = {"binary": "1", "profile": "dist", "machine": "A machine", "host": "a", "scale": 1, "repeats": 3}


class Templates(unittest.TestCase):
    def test_expressions(self) -> None:
        for expression, expected in {
            "a_b.ms": "2 (1-3)",
            "a_b.rate.ours.median, a_b.ms.max": "6,000 / 3",
            "a_b.rate.ours / a_b.rate.peer": "3 (2-6)",
            "1 / a_b.ms": "0.5 (0.333-1)",
            "a_b.ms <= 3": "2 (1-3) | At most 3: met",
            "a_b.ms <= 2": "2 (1-3) | At most 2: met by the median",
            "a_b.ms / 10 <= 0.1": "0.2 (0.1-0.3) | At most 0.1: **missed**",
            "a_b.ms >= 1": "2 (1-3) | At least 1: met",
            "a_b.ms >= 2.5": "2 (1-3) | At least 2.5: **missed**",
            "absent.ms <= 1": "not measured |",
        }.items():
            with self.subTest(expression):
                self.assertEqual(render.render("{{" + expression + "}}", SAMPLES), expected)

    def test_an_unknown_figure_is_an_error(self) -> None:
        with self.assertRaisesRegex(ValueError, r"a_b\.rate\.other"):
            render.render("{{a_b.rate.other}}", SAMPLES)

    def test_only_missed_targets_are_listed(self) -> None:
        page = render.render(
            "{{missed}}\n## Web API\n| Slow | x | {{a_b.ms <= 1}} |\n| Ok | {{a_b.ms <= 2}} |", SAMPLES
        )
        self.assertEqual(page.splitlines()[2:4], ["| [Web API](#web-api) | Slow | 2 (1-3) | At most 1 |", "## Web API"])

    def test_a_section_replaces_only_its_namesake(self) -> None:
        page = render.replace_section("# T\n\n## A\nold\n### Part\n\n## B\nkept\n", "## A\nnew\n")
        self.assertEqual(page, "# T\n\n## A\nnew\n\n## B\nkept\n")

    def test_all_rows_of_a_table_have_the_same_cells(self) -> None:
        for template in render.TEMPLATES.values():
            page = render.render(template, dict.fromkeys(render.BENCHMARKS), commit="abc", **IDENTITY)
            for table in re.findall(r"(?:^\|.*\n)+", page, re.MULTILINE):
                self.assertEqual(len({row.count("|") for row in table.splitlines()}), 1, table)


class SavedSamples(unittest.TestCase):
    def publish(self, **difference: str) -> tuple[subprocess.CompletedProcess, pathlib.Path]:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, identity, figures in [
            ("ready", IDENTITY, {"ready_ms": [400]}),
            ("million-channels", IDENTITY | difference, {"next_x": [1]}),
        ]:
            record = {"identity": identity, "commit": "abc", "figures": figures}
            (folder / f"{name}.json").write_text(json.dumps(record))
        command = [sys.executable, BENCHES / "publish", "--render", "--samples", folder, "--output", folder]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        return result, folder / render.PAGES["performance"]

    def test_the_page_has_their_origin_and_verdicts(self) -> None:
        result, page = self.publish()
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertIn("Commit `abc`, profile `dist`, on: A machine", page.read_text())
        self.assertIn("| 400 | At most 300: **missed** |", page.read_text())

    def test_binaries_and_machines_are_not_mixed(self) -> None:
        for key in ("binary", "machine"):
            result, page = self.publish(**{key: "another"})
            self.assertIn(f"differ in {key}", result.stderr)
            self.assertEqual((result.returncode, page.exists()), (1, False))
