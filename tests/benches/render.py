"""Fills the templates in pages/ with samples. A template is Markdown with Python expressions in double braces.

| Expression | Becomes |
|---|---|
| `durable_posts.one_p50_ms` | The median and range of a figure of the benchmark `durable-posts` |
| `FIGURE.median`, `FIGURE.max` | One number |
| `FIGURE / 1024` | The same in another unit |
| `FIGURE / FIGURE` | The ratio of the medians, and the range of the samples' ratios. Its row must show both figures. |
| `A, B` | Both, with a slash between them |
| `origins` | A table of each benchmark's build and machine |
| `NAME.processor` | The processor on which that benchmark ran |
| `NAME.baseline` | The version and commit of the release that it also measured |
| `FIGURE <= 4`, `FIGURE >= 4` | In targets.txt: a `Comparison` of the median |

A template's expression uses one benchmark. pages/figures.json keeps its text, until that benchmark is measured again.
"""

import dataclasses
import json
import operator
import re
import statistics
from collections.abc import Callable
from pathlib import Path
from typing import TypedDict

HERE = Path(__file__).resolve().parent
# The page in which each template replaces the section with its heading.
PAGES = {
    "headline": "README.md",
    "performance": "docs/reference/performance.md",
    "unit-costs": "docs/operating/capacity.md",
    "availability": "docs/operating/availability.md",
}
TEMPLATES = {page: (HERE / f"pages/{name}.md.in").read_text() for name, page in PAGES.items()}
EXPRESSION = re.compile(r"\{\{(.+?)\}\}")
ORIGIN = re.compile(r"origins|[a-z_]+\.(processor|baseline)")
FIGURES = "tests/benches/pages/figures.json"
NOT_MEASURED = "not measured"
# The samples of each figure of a benchmark.
Measured = dict[str, list[float]]


class Published(TypedDict):
    """A benchmark's build and machine, and the text of each of its expressions."""

    origin: dict[str, str]
    texts: dict[str, str]


def benchmarks_of(expression: str) -> set[str]:
    return {name.replace("_", "-") for name in re.findall(r"(?<![\w.])([a-z_]+)\.", expression)}


def benchmark_of(expression: str) -> str:
    names = benchmarks_of(expression)
    if len(names) != 1:
        raise ValueError(f"`{expression}` must use exactly one benchmark")
    return names.pop()


# The expressions that use samples.
EXPRESSIONS = [found for found in EXPRESSION.findall("".join(TEMPLATES.values())) if not ORIGIN.fullmatch(found)]
# The benchmarks that the templates use, in the order of their first use.
BENCHMARKS = list(dict.fromkeys(map(benchmark_of, EXPRESSIONS)))
# Those of which the templates also show the last release's figures.
WITH_BASELINE = {benchmark_of(expression) for expression in EXPRESSIONS if ".baseline" in expression}


def number(value: float) -> str:
    """Shows three significant digits, or all whole digits."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{round(value, 4):.3g}"


@dataclasses.dataclass
class Figure:
    value: float
    samples: list[float]

    @staticmethod
    def of(*samples: float) -> Figure:
        return Figure(statistics.median(samples), list(samples))

    @property
    def median(self) -> Figure:
        return Figure.of(self.value)

    @property
    def max(self) -> Figure:
        return Figure.of(max(self.samples))

    def __mul__(self, factor: float) -> Figure:
        return Figure(self.value * factor, [sample * factor for sample in self.samples])

    def __truediv__(self, other: Figure | float) -> Figure:
        if not isinstance(other, Figure):
            return self * (1 / other)
        return Figure(self.value / other.value, [a / b for a, b in zip(self.samples, other.samples, strict=True)])

    def __rtruediv__(self, dividend: float) -> Figure:
        return Figure(dividend / self.value, [dividend / sample for sample in self.samples])

    def __gt__(self, other: Figure) -> bool:
        """Lets `max` choose among figures, for a target that they share."""
        return self.value > other.value

    def __le__(self, target: float) -> Comparison:
        return Comparison(self, operator.le, target)

    def __ge__(self, target: float) -> Comparison:
        return Comparison(self, operator.ge, target)

    def __str__(self) -> str:
        low, high = number(min(self.samples)), number(max(self.samples))
        return number(self.value) + (f" ({low}-{high})" if low != high else "")


@dataclasses.dataclass
class Comparison:
    figure: Figure
    # Takes a value and a limit.
    holds: Callable[[float, float], bool]
    limit: float


@dataclasses.dataclass
class Benchmark:
    """Has a benchmark's figures as attributes. Their names may contain dots."""

    figures: Measured
    prefix: str = ""

    def __getattr__(self, name: str) -> Figure | Benchmark:
        key = self.prefix + name
        if key in self.figures:
            return Figure.of(*self.figures[key])
        if any(other.startswith(f"{key}.") for other in self.figures):
            return Benchmark(self.figures, f"{key}.")
        raise KeyError(key)


def value_of(expression: str, results: dict[str, Measured]) -> object:
    return eval(expression, {name.replace("-", "_"): Benchmark(figures) for name, figures in results.items()})


def evaluate(expression: str, figures: Measured) -> str:
    try:
        value = value_of(expression, {benchmark_of(expression): figures})
    except Exception as error:
        raise ValueError(f"cannot evaluate `{expression}`: {error!r}") from error
    return " / ".join(map(str, value)) if isinstance(value, tuple) else str(value)


def texts(benchmark: str, figures: Measured) -> dict[str, str]:
    return {used: evaluate(used, figures) for used in EXPRESSIONS if benchmark_of(used) == benchmark}


def load() -> dict[str, Published]:
    return json.loads((HERE.parents[1] / FIGURES).read_text())


def builds(published: dict[str, Published]) -> list[list[str]]:
    """Groups the benchmarks by the build and the machine that they were measured with."""
    groups: dict[tuple[str | None, ...], list[str]] = {}
    for name, benchmark in sorted(published.items()):
        key = tuple(benchmark["origin"].get(part) for part in ("commit", "binary", "profile", "machine"))
        groups.setdefault(key, []).append(name)
    return list(groups.values())


def origins(published: dict[str, Published]) -> str:
    groups: dict[str, list[str]] = {}
    for name, benchmark in sorted(published.items()):
        options = benchmark["origin"].get("options")
        label = f"`{name}`" + (f" with `{options}`" if options else "")
        groups.setdefault("| `{commit}` | `{profile}` | {machine} |".format(**benchmark["origin"]), []).append(label)
    rows = [f"{origin} {', '.join(labels)} |" for origin, labels in groups.items()]
    if (count := len(builds(published))) > 1:
        rows += ["", f"The figures come from {count} builds or machines. Compare only those from the same one."]
    return "\n".join(["| Commit | Profile | Machine | Benchmarks |", "|---|---|---|---|", *rows])


def processor(machine: str) -> str:
    return machine.split(",", maxsplit=1)[0].replace("(R)", "").replace(" Processor", "")


def render(template: str, published: dict[str, Published]) -> str:
    known = {used: text for benchmark in published.values() for used, text in benchmark["texts"].items()}
    known["origins"] = origins(published)
    for name, benchmark in published.items():
        prefix = name.replace("-", "_")
        known[f"{prefix}.processor"] = processor(benchmark["origin"]["machine"])
        known[f"{prefix}.baseline"] = benchmark["origin"].get("baseline", NOT_MEASURED)

    return EXPRESSION.sub(lambda found: known.get(found[1], NOT_MEASURED), template)


def replace_section(page: str, section: str) -> str:
    """Replaces the part of a page that has the section's heading, up to the next heading of that level."""
    heading = section.splitlines()[0]
    found = re.search(rf"^{re.escape(heading)}\n.*?(?=\n{heading.split()[0]} |\Z)", page, re.MULTILINE | re.DOTALL)
    if not found:
        raise ValueError(f"the page has no heading `{heading}`")
    return page[: found.start()] + section + page[found.end() :]


def pages(published: dict[str, Published]) -> dict[str, str]:
    """Returns the new text of each page."""
    return {
        page: replace_section((HERE.parents[1] / page).read_text(), render(template, published))
        for page, template in TEMPLATES.items()
    }
