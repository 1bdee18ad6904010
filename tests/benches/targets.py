"""Judges the samples of benchmarks by the lines of targets.txt."""

import dataclasses
import enum
import re
from collections.abc import Collection, Iterable

import render

# The exit status of `run` after it has measured everything, if a verdict is a failure.
FAILURE_STATUS = 3
KNOWN_MISS = "known miss"
BOUND = re.compile(rf"{KNOWN_MISS}, bound (\d[\d_]*(?:\.\d+)?)")


class Outcome(enum.Enum):
    MET = "met"
    NOW_MET = "met, so its mark as a known miss can go"
    KNOWN_MISS = "known miss"
    TRIAL = "not judged in a trial run"
    NOT_CHECKED = "not checked"
    MISSED = "MISSED"
    BEYOND_BOUND = "MISSED, AND BEYOND THE BOUND OF ITS KNOWN MISS"
    INVALID = "INVALID"


@dataclasses.dataclass(frozen=True)
class Target:
    expression: str
    # The text after `#`. A known miss has its bound there.
    mark: str = ""

    @property
    def benchmarks(self) -> set[str]:
        return render.benchmarks_of(self.expression)


@dataclasses.dataclass(frozen=True)
class Verdict:
    target: Target
    outcome: Outcome
    # The figure, or the reason why there is none.
    detail: str

    @property
    def is_failure(self) -> bool:
        return self.outcome in (Outcome.MISSED, Outcome.BEYOND_BOUND, Outcome.INVALID)

    def __str__(self) -> str:
        return f"target {self.target.expression}: {self.outcome.value}: {self.detail}"


def parse(text: str) -> list[Target]:
    lines = (line.strip() for line in text.splitlines())
    return [Target(*(part.strip() for part in line.split("#", 1))) for line in lines if re.match("[^#]", line)]


ALL = parse((render.HERE / "targets.txt").read_text())


def without_benchmark(targets: Iterable[Target], benchmarks: Collection[str]) -> list[Target]:
    """Returns the targets that no run would judge."""
    return [target for target in targets if not target.benchmarks or not target.benchmarks.issubset(benchmarks)]


def compare(expression: str, results: dict[str, render.Measured]) -> render.Comparison:
    value = render.value_of(expression, results)
    if not isinstance(value, render.Comparison):
        raise TypeError("a target compares a figure with <= or >=")
    return value


def bound_of(target: Target, comparison: render.Comparison) -> float | None:
    """Returns the worst value that a known miss may have, or None for another target."""
    if not target.mark:
        return None
    found = BOUND.fullmatch(target.mark)
    if not found:
        raise ValueError(f"its mark must be `# {KNOWN_MISS}, bound NUMBER`")
    bound = float(found[1])
    if comparison.holds(bound, comparison.limit):
        raise ValueError("its bound meets the target, so remove the mark")
    return bound


def verdict(target: Target, results: dict[str, render.Measured], is_trial: bool) -> Verdict:
    if absent := sorted(target.benchmarks - results.keys()):
        return Verdict(target, Outcome.NOT_CHECKED, f"it also needs {', '.join(absent)}")

    try:
        comparison = compare(target.expression, results)
        bound = bound_of(target, comparison)
    except ZeroDivisionError:
        return Verdict(target, Outcome.TRIAL if is_trial else Outcome.MISSED, "its divisor is 0")
    except KeyError as error:
        return Verdict(target, Outcome.INVALID, f"the benchmark produced no figure {error}")
    except (AttributeError, NameError, SyntaxError, TypeError, ValueError) as error:
        return Verdict(target, Outcome.INVALID, str(error))

    value, detail = comparison.figure.value, str(comparison.figure)
    is_met = comparison.holds(value, comparison.limit)
    if is_trial:
        return Verdict(target, Outcome.TRIAL, detail)
    if bound is None:
        return Verdict(target, Outcome.MET if is_met else Outcome.MISSED, detail)
    if is_met:
        return Verdict(target, Outcome.NOW_MET, detail)
    outcome = Outcome.KNOWN_MISS if comparison.holds(value, bound) else Outcome.BEYOND_BOUND
    return Verdict(target, outcome, f"{detail}, bound {render.number(bound)}")


def report(targets: Iterable[Target], results: dict[str, render.Measured], is_trial: bool) -> int:
    """Prints the verdicts on these benchmarks, with the failures last. Returns the exit status."""
    verdicts = [verdict(target, results, is_trial) for target in targets if target.benchmarks & results.keys()]
    for found in sorted(verdicts, key=lambda found: list(Outcome).index(found.outcome)):
        print(found)
    if failures := sum(found.is_failure for found in verdicts):
        print(f"{failures} of {len(verdicts)} targets failed; see tests/benches/targets.txt")
    return FAILURE_STATUS if failures else 0
