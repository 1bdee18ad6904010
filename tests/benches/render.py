"""Fills the templates in pages/ with samples. A template is Markdown with Python expressions in double braces.

| Expression | Becomes |
|---|---|
| `durable_posts.one_p50_ms` | The median and range of a figure of the benchmark `durable-posts` |
| `FIGURE.median`, `FIGURE.max` | One number |
| `FIGURE / FIGURE`, `FIGURE / 1024` | The ratio of the medians, with the range of the samples' ratios |
| `FIGURE <= 4`, `FIGURE >= 4` | Two cells of a table: the figure, and the target with its verdict |
| `A, B` | Both, with a slash between them |
| `missed` | A table of the rows that miss their target |
"""

import dataclasses
import re
import statistics
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The page in which each template replaces the section with its heading.
PAGES = {
    "headline": "README.md",
    "performance": "docs/reference/performance.md",
    "unit-costs": "docs/operating/capacity.md",
}
TEMPLATES = {page: (HERE / f"pages/{name}.md.in").read_text() for name, page in PAGES.items()}
EXPRESSION = re.compile(r"\{\{(.+?)\}\}")
# The benchmarks that the templates use, in the order of their first use.
USES = re.findall(r"(?<![\w.])([a-z_]+)\.", " ".join(EXPRESSION.findall("".join(TEMPLATES.values()))))
BENCHMARKS = [name.replace("_", "-") for name in dict.fromkeys(USES)]
MISSED, MISSED_TABLE = "**missed**", "{{missed}}"
NOT_MEASURED = "not measured"
# The samples of each figure of a benchmark, or None if it has not run.
Measured = dict[str, list[float]] | None


class NotMeasuredError(Exception):
    """An expression needs a benchmark that has not run."""


def number(value: float) -> str:
    """Shows three significant digits, or all whole digits."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{round(value, 4):.3g}"


@dataclasses.dataclass
class Figure:
    value: float
    samples: list[float]

    @staticmethod
    def of(*samples: float) -> "Figure":
        return Figure(statistics.median(samples), list(samples))

    @property
    def median(self) -> "Figure":
        return Figure.of(self.value)

    @property
    def max(self) -> "Figure":
        return Figure.of(max(self.samples))

    def __mul__(self, factor: float) -> "Figure":
        return Figure(self.value * factor, [sample * factor for sample in self.samples])

    def __truediv__(self, other: "Figure | float") -> "Figure":
        if not isinstance(other, Figure):
            return self * (1 / other)
        return Figure(self.value / other.value, [a / b for a, b in zip(self.samples, other.samples, strict=True)])

    def __rtruediv__(self, dividend: float) -> "Figure":
        return Figure(dividend / self.value, [dividend / sample for sample in self.samples])

    def __le__(self, target: float) -> str:
        return self.judged(f"At most {number(target)}", self.value <= target, max(self.samples) <= target)

    def __ge__(self, target: float) -> str:
        return self.judged(f"At least {number(target)}", self.value >= target, min(self.samples) >= target)

    def judged(self, target: str, is_met: bool, is_always_met: bool) -> str:
        return f"{self} | {target}: {'met' if is_always_met else 'met by the median' if is_met else MISSED}"

    def __str__(self) -> str:
        low, high = number(min(self.samples)), number(max(self.samples))
        return number(self.value) + (f" ({low}-{high})" if low != high else "")


@dataclasses.dataclass
class Benchmark:
    """Has a benchmark's figures as attributes. Their names may contain dots."""

    figures: Measured
    prefix: str = ""

    def __getattr__(self, name: str) -> "Figure | Benchmark":
        key = self.prefix + name
        if self.figures is None:
            raise NotMeasuredError
        if key in self.figures:
            return Figure.of(*self.figures[key])
        if any(other.startswith(f"{key}.") for other in self.figures):
            return Benchmark(self.figures, f"{key}.")
        raise KeyError(key)


def evaluate(expression: str, names: dict[str, object]) -> str:
    try:
        value = eval(expression, names)
    except NotMeasuredError:
        return NOT_MEASURED + (" |" if re.search("[<>]=", expression) else "")
    except Exception as error:
        raise ValueError(f"cannot evaluate `{expression}`: {error!r}") from error
    return " / ".join(map(str, value)) if isinstance(value, tuple) else str(value)


def missed_table(page: str) -> str:
    rows, section = [], ""
    for line in page.splitlines():
        if heading := re.fullmatch(r"#+ (.+)", line):
            section = f"[{heading[1]}](#{heading[1].lower().replace(' ', '-')})"
        elif line.endswith(f": {MISSED} |"):
            label, *_, measured, target = map(str.strip, line.strip("|").split("|"))
            rows.append(f"| {section} | {label} | {measured} | {target.split(':')[0]} |")
    return "\n".join(["| Section | Figure | Measured | Target |", "|---|---|---|---|", *rows]) if rows else "None."


def render(template: str, benchmarks: dict[str, Measured], **texts: str) -> str:
    names = {name.replace("-", "_"): Benchmark(figures) for name, figures in benchmarks.items()}
    names = {**texts, **names, "missed": MISSED_TABLE}
    page = EXPRESSION.sub(lambda found: evaluate(found[1], names), template)
    return page.replace(MISSED_TABLE, missed_table(page))


def replace_section(page: str, section: str) -> str:
    """Replaces the part of a page that has the section's heading, up to the next heading of that level."""
    heading = section.splitlines()[0]
    found = re.search(rf"^{re.escape(heading)}\n.*?(?=\n{heading.split()[0]} |\Z)", page, re.MULTILINE | re.DOTALL)
    if not found:
        raise ValueError(f"the page has no heading `{heading}`")
    return page[: found.start()] + section + page[found.end() :]


def pages(benchmarks: dict[str, Measured], **texts: str) -> dict[str, str]:
    """Returns the new text of each page."""
    return {
        page: replace_section((HERE.parents[1] / page).read_text(), render(template, benchmarks, **texts))
        for page, template in TEMPLATES.items()
    }
