"""Checks how tests/benches/publish turns samples into pages, and how the targets judge them."""

import contextlib
import importlib
import io
import json
import pathlib
import re
import runpy
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

BENCHES = pathlib.Path(__file__).resolve().parents[1] / "benches"
ROOT = BENCHES.parents[1]
sys.path.append(str(BENCHES))
render = importlib.import_module("render")
targets = importlib.import_module("targets")

SAMPLES = {"ms": [3, 1, 2], "rate.ours": [4000, 6000, 9000], "rate.peer": [2000, 1000, 3000]}
RISES = {"day.waggle_us": [9], "alone.waggle_us": [2], "day.database_us": [4], "alone.database_us": [1]}
RISES |= {f"{load}.{name}": [5000] for load in ("day", "alone") for name in ("low_per_s", "high_per_s", "total_us")}
RISES |= {"day.fixed_cores": [14], "idle_cores": [1], "processes": [7]}
WAITS = {"any_s": [400], "connected_s": [400], "caught_up_s": [1]}
WAITS |= {f"baseline.{name}": [7] for name in WAITS}
MACHINE = render.load()["costs"]["origin"]["machine"]
COSTS = "cells/capacity/src/measured.rs"
IDENTITY = {"binary": "1", "profile": "dist", "machine": MACHINE, "host": "a", "scale": 1, "repeats": 3}
TARGETS_MAX = 50


def figures_in(expression: str) -> set[str]:
    names = re.findall(r"(?<![\w.])[a-z_]+\.[\w.]+", expression)
    return {name.removesuffix(".median").removesuffix(".max") for name in names}


class Templates(unittest.TestCase):
    def test_expressions(self) -> None:
        for expression, expected in {
            "a_b.ms": "2 (1-3)",
            "a_b.rate.ours.median, a_b.ms.max": "6,000 / 3",
            "a_b.rate.ours / a_b.rate.peer": "3 (2-6)",
            "1 / a_b.ms": "0.5 (0.333-1)",
        }.items():
            with self.subTest(expression):
                self.assertEqual(render.evaluate(expression, SAMPLES), expected)

    def test_a_benchmark_names_its_processor(self) -> None:
        origin = {"commit": "abc", "profile": "dist", "machine": "Intel(R) Xeon(R) Processor @ 2.00GHz, 2 cores"}
        text = render.render("{{a_b.processor}}", {"a-b": {"origin": origin, "texts": {}}})
        self.assertEqual(text, "Intel Xeon @ 2.00GHz")

    def test_the_last_release_is_measured_only_where_the_pages_show_it(self) -> None:
        baseline_of = runpy.run_path(str(BENCHES / "publish"))["baseline_of"]
        with mock.patch.dict("os.environ", WAGGLE_BASELINE="old"):
            compared = [name for name in render.BENCHMARKS if baseline_of(name) == "old"]
        self.assertCountEqual(compared, ["compare", "kills", "workday-builds", "workday-limit"])

    def test_an_unknown_figure_is_an_error(self) -> None:
        with self.assertRaisesRegex(ValueError, r"a_b\.rate\.other"):
            render.evaluate("a_b.rate.other", SAMPLES)

    def test_targets_are_judged_outside_the_pages(self) -> None:
        self.assertNotRegex(" ".join(render.EXPRESSIONS), "[<>]=", "move the target to tests/benches/targets.txt")

    def test_a_ratio_has_both_its_figures_beside_it(self) -> None:
        for line in "".join(render.TEMPLATES.values()).splitlines():
            expressions = render.EXPRESSION.findall(line)
            ratios = [expression for expression in expressions if re.search("/ [a-z]", expression)]
            absolute = figures_in(" ".join(set(expressions) - set(ratios)))
            self.assertLessEqual(figures_in(" ".join(ratios)), absolute, line)
        self.assertNotRegex(" ".join(render.EXPRESSIONS), r"_(ratio|times|x)\b", "divide the figures in the template")

    def test_the_pages_show_the_published_figures(self) -> None:
        for page, text in render.pages(render.load()).items():
            self.assertEqual((ROOT / page).read_text(), text, "edit the template; run tests/benches/publish --render")

    def test_a_section_replaces_only_its_namesake(self) -> None:
        page = render.replace_section("# T\n\n## A\nold\n### Part\n\n## B\nkept\n", "## A\nnew\n")
        self.assertEqual(page, "# T\n\n## A\nnew\n\n## B\nkept\n")

    def test_all_rows_of_a_table_have_the_same_cells(self) -> None:
        for template in render.TEMPLATES.values():
            page = render.render(template, {})
            for table in re.findall(r"(?:^\|.*\n)+", page, re.MULTILINE):
                self.assertEqual(len({row.count("|") for row in table.splitlines()}), 1, table)


class Targets(unittest.TestCase):
    def test_verdicts(self) -> None:
        results = {"a-b": SAMPLES | {"zero": [0]}, "c": {"ms": [4]}}
        for line, full, trial in [
            ("a_b.ms <= 2", "MET", "TRIAL"),
            ("a_b.ms >= 2.5", "MISSED", "TRIAL"),
            ("a_b.ms <= 1  # known miss, bound 2", "KNOWN_MISS", "TRIAL"),
            ("a_b.ms <= 1  # known miss, bound 1.9", "BEYOND_BOUND", "TRIAL"),
            ("a_b.rate.ours >= 8000  # known miss, bound 6_000", "KNOWN_MISS", "TRIAL"),
            ("a_b.rate.ours >= 8000  # known miss, bound 6_001", "BEYOND_BOUND", "TRIAL"),
            ("a_b.ms <= 3  # known miss, bound 4", "NOW_MET", "TRIAL"),
            ("a_b.ms <= 1  # known miss", "INVALID", "INVALID"),
            ("a_b.ms <= 3  # known miss, bound 2", "INVALID", "INVALID"),
            ("1 / a_b.zero <= 1", "MISSED", "TRIAL"),
            ("a_b.ms.median / c.ms <= 0.5", "MET", "TRIAL"),
            ("a_b.ms / d.ms <= 1", "NOT_CHECKED", "NOT_CHECKED"),
            ("a_b.typo <= 1  # known miss, bound 2", "INVALID", "INVALID"),
            ("a_b.rate <= 1", "INVALID", "INVALID"),
            ("a_b.ms == 2", "INVALID", "INVALID"),
        ]:
            with self.subTest(line):
                (target,) = targets.parse(f"# A comment\n\n{line}\n")
                outcomes = [targets.verdict(target, results, is_trial).outcome.name for is_trial in (False, True)]
                self.assertEqual(outcomes, [full, trial])

    def test_each_target_names_its_benchmarks(self) -> None:
        benchmarks = runpy.run_path(str(BENCHES / "run"))["ROWS"]
        typos = targets.parse("raedy.ready_ms <= 1\nready_ms <= 1")
        self.assertEqual(targets.without_benchmark(targets.ALL + typos, benchmarks), typos)

    def test_publish_runs_every_benchmark_and_shows_the_figures_of_every_target(self) -> None:
        self.assertCountEqual(runpy.run_path(str(BENCHES / "run"))["ROWS"], render.BENCHMARKS)
        self.assertLessEqual(len(targets.ALL), TARGETS_MAX)
        published = figures_in(" ".join(render.EXPRESSIONS))
        for target in targets.ALL:
            self.assertLessEqual(figures_in(target.expression), published)

    def test_every_line_is_valid(self) -> None:
        results = {name: {} for name in render.BENCHMARKS}
        for name in figures_in(" ".join(render.EXPRESSIONS)):
            benchmark, figure = name.split(".", 1)
            results[benchmark.replace("_", "-")][figure] = [1]
        verdicts = [targets.verdict(target, results, is_trial=True) for target in targets.ALL]
        self.assertEqual([str(verdict) for verdict in verdicts if verdict.is_failure], [])

    def test_run_saves_the_samples_and_fails_on_a_miss(self) -> None:
        script = runpy.run_path(str(BENCHES / "run"))
        saved = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "samples.json")
        self.enterContext(mock.patch.multiple(script["machine"], WAGGLE=sys.executable, compile_c=mock.DEFAULT))
        self.enterContext(mock.patch("signal.signal"))
        self.enterContext(mock.patch("resource.setrlimit"))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        marked = targets.parse("search.ready_ms <= 2  # known miss, bound 5")
        self.enterContext(mock.patch.object(targets, "ALL", marked))
        for figures, scale, status in [
            ({"ready_ms": [4]}, "1", 0),
            ({"ready_ms": [1]}, "1", 0),
            ({"ready_ms": [9999]}, "1", 3),
            ({"ready_ms": [9999]}, "0.1", 0),
            ({"renamed_ms": [1]}, "0.1", 3),
        ]:
            samples = importlib.import_module("rows").Samples("search")
            samples.update(figures)
            script["ROWS"]["search"] = mock.Mock(return_value=samples)
            with mock.patch("sys.argv", ["run", "search", "--scale", scale, "--save", str(saved)]):
                self.assertEqual(script["main"](), status, figures)
            self.assertEqual(json.loads(saved.read_text()), {"search": figures})

    def test_publish_tells_a_miss_from_a_failed_benchmark(self) -> None:
        run = runpy.run_path(str(BENCHES / "publish"))["run"]
        log = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "log")
        self.assertEqual([run(["sh", "-c", f"exit {status}"], log) for status in (0, 3, 1)], [True, True, False])


class WorkingDay(unittest.TestCase):
    def test_the_search_ends_just_below_the_limit(self) -> None:
        highest_speed = importlib.import_module("workday").highest_speed
        for limit in (0.5, 2.0, 37.0):
            self.assertTrue(limit / 1.15 < highest_speed(limit.__ge__, 2, 1.15) <= limit, limit)
        self.assertEqual(highest_speed(lambda _: False, 2, 1.15), 0)

    def test_memory_is_divided_among_processes_people_and_indexes(self) -> None:
        samples = {"few.mib": [102], "indexed.mib": [132], "all.mib": [282], "few.people": [160], "all.people": [1600]}
        known = {"store_cache_factor": 2, "connection_kib": 8}
        costs = importlib.import_module("costs").derived("workday-memory", samples, known)
        self.assertEqual(costs, {"person_kib": 120, "process_mib": 50, "index_mib": 30})


class SavedSamples(unittest.TestCase):
    def publish(self, common: dict = IDENTITY, **difference: str) -> tuple[subprocess.CompletedProcess, pathlib.Path]:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, identity, figures in [
            ("kills", common | difference, WAITS),
            ("workday-rates", common, RISES),
        ]:
            record = {"identity": identity, "commit": "abc", "figures": figures}
            (folder / f"{name}.json").write_text(json.dumps(record))
        command = [sys.executable, BENCHES / "publish", "--render", "--samples", folder, "--output", folder]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        return result, folder / render.PAGES["performance"]

    def test_they_replace_only_their_own_figures_origins_and_costs(self) -> None:
        result, page = self.publish()
        self.assertEqual(result.returncode, targets.FAILURE_STATUS, result.stderr)
        measured = ["kills", "workday-rates"]
        self.assertIn(f"| `abc` | `dist` | {MACHINE} | `{'`, `'.join(measured)}` |", page.read_text())
        self.assertIn("any sender, s | 400 |", page.read_text())
        before, after = render.load(), json.loads((page.parents[2] / render.FIGURES).read_text())
        self.assertEqual([name for name in after if before.get(name) != after[name]], measured)
        old, new = ((root / COSTS).read_text() for root in (ROOT, page.parents[2]))
        old, new = (dict(re.findall(r"const (\w+): f64 = (.+);", text)) for text in (old, new))
        changed = {name: float(value) for name, value in new.items() - old.items()}
        post_us = round(5000 - 20 * float(old["DELIVERY_US"]), -1)
        self.assertEqual(old.keys(), new.keys())
        self.assertEqual(changed, {"DAY_US": 7, "EMBEDDED_DAY_US": 3, "POST_US": post_us, "PROCESS_CORES": 2})

    def test_those_of_another_machine_leave_the_costs_alone(self) -> None:
        _, page = self.publish(IDENTITY | {"machine": "A faster machine"})
        self.assertIn("| A faster machine | `kills`, `workday-rates` |", page.read_text())
        self.assertEqual((page.parents[2] / COSTS).read_text(), (ROOT / COSTS).read_text())

    def test_misses_and_other_builds_are_reported(self) -> None:
        result, page = self.publish()
        self.assertRegex(result.stdout, r"kills\.connected_s\.max <= \S+: MISSED: 400\n")
        self.assertRegex(result.stdout, r"published, although targets failed\nWARNING: .* come from \d+ builds")
        self.assertIn("  abc: kills, workday-rates\n", result.stdout)
        self.assertRegex(page.read_text(), r"The figures come from \d+ builds")

    def test_binaries_and_machines_are_not_mixed(self) -> None:
        for key in ("binary", "machine"):
            result, page = self.publish(**{key: "another"})
            self.assertIn(f"differ in {key}", result.stderr)
            self.assertEqual((result.returncode, page.exists()), (1, False))
