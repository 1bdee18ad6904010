"""The growth row: the cost of a post with ten times the channels, the members and the stored messages."""

import contextlib

from compare import run_load
from rows import Samples, wait_until_quiet
from subjects import Template, Waggle

USERS, SENDERS, WINDOW = 1000, 100, 4
# Channels of 100 members overload one core, and the node would refuse the posts that are to be measured.
SETTINGS = {"actors.overload_delay_ms": 0}
# Each case has its channels, the members of each, and the messages that are stored beforehand.
CASES = {
    "base": (1000, 10, 100_000),
    "channels": (10_000, 10, 100_000),
    "members": (1000, 100, 100_000),
    "messages": (1000, 10, 1_000_000),
}


def targets(subject: Waggle) -> list[list[int]]:
    """Returns the channels of each sender. Together they cover all channels."""
    return [list(range(sender, len(subject.channels), SENDERS)) for sender in range(SENDERS)]


def prepare(channels: int, size: int, stored: int) -> Waggle:
    members = [[(channel + USERS // size * step) % USERS for step in range(size)] for channel in range(channels)]
    with contextlib.closing(Template(USERS, members)) as template:
        subject = Waggle(SETTINGS, template)
    with subject.start(None) as node:
        subject.post(targets(subject), (32, 0, stored), None)
        wait_until_quiet(node)
    return subject


def growth(repeats: int, scale: float) -> Samples:
    """CPU time per delivery on one saturated core. With 10 members, a post costs ten times as much."""
    samples, posts = Samples("growth"), int(40_000 * scale)
    with contextlib.ExitStack() as stack:
        subjects = {
            name: stack.enter_context(contextlib.closing(prepare(channels, size, int(stored * scale))))
            for name, (channels, size, stored) in CASES.items()
        }
        for _ in range(repeats):
            for name, subject in subjects.items():
                channels, size, _stored = CASES[name]
                with subject.start(0) as server, subject.watch(USERS, range(USERS), 1) as watch:
                    run_load(subject, server, watch, (targets(subject), (WINDOW, 0, 2 * channels), 1), size)
                    cost_us, _rate = run_load(subject, server, watch, (targets(subject), (WINDOW, 0, posts), 1), size)
                    samples.add(**{f"{name}_us": round(cost_us, 2)})
    return samples


ROWS = {"growth": growth}
