"""The cost of a post and of a delivery apart, in 1,000 channels of 10, beside JetStream and Core NATS."""

import contextlib

from compare import SMALL_CHANNEL_POSTS, Comparison, run_load, small_channel_members
from machine import Meter, Process
from office import BASELINE
from rows import Samples
from subjects import Members, Nats, Subject, Waggle


def unheard_post_us(subject: Subject, server: Process, targets: Members, posts: int) -> float:
    """Returns the server's CPU time for a post that no connected client receives, with its deferred work."""
    subject.catch_up(server)
    meter = Meter(server)
    sent = subject.post(targets, (4, 0, posts), 1)
    if sent["acked"] != posts:
        raise RuntimeError(f"{subject.protocol} did not accept all of {posts} posts: {sent}")

    subject.catch_up(server)
    return 1e6 * meter.stop()["server_cpu_s"] / posts


def measure(run: Comparison, name: str, subject: Subject, members: Members, targets: Members) -> None:
    users, listeners, posts = len(members), len(members[0]), int(SMALL_CHANNEL_POSTS * run.scale)
    with subject.start(0) as server:
        unheard_post_us(subject, server, targets, 2 * users)
        post_us = unheard_post_us(subject, server, targets, posts)
        with subject.watch(users, range(users), 1) as watch:
            chat_us, rate = run_load(subject, server, watch, (targets, (4, 0, posts), 1), listeners)

    whole_us = listeners * chat_us
    run.add(name, post_us=post_us, delivery_us=(whole_us - post_us) / listeners, whole_us=whole_us, per_s=rate)


def small_channels(repeats: int, scale: float) -> Samples:
    samples, (members, targets) = Samples("small-channels"), small_channel_members()
    with contextlib.ExitStack() as stack:
        run, users = Comparison(samples, repeats, scale, stack), len(members)
        makers = {
            "waggle": lambda: Waggle({}, run.template(users, members)),
            "jetstream": lambda: Nats(True, users, members),
            "nats": lambda: Nats(False, users, members),
        }
        if BASELINE:
            makers["baseline"] = lambda: Waggle({}, run.template(users, members), BASELINE)
        subjects = {name: stack.enter_context(contextlib.closing(make())) for name, make in makers.items()}
        for name, subject in [*subjects.items()] * repeats:
            measure(run, name, subject, members, targets)
    return samples


ROWS = {"small-channels": small_channels}
