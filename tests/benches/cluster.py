"""Rows of clusters: nodes and a store as processes of this machine. Both cores are shared by all of them and the load."""
import time

import machine
from machine import Meter, Watch, deliveries, last_pushes, post, settle
from node import PLAIN, Cluster, Node, Town, write_lines
from rows import Samples, crowd, idle, load_phase, wait_until_quiet


def relayed(repeats, scale):
    """cross-node: send to last push in channels of 20 that two nodes share, stored durably, at half load.

    Half load is half of the core's time (`cores`). The same at half of the posts that they can take (`half_peak`), which is
    most of the core's time, since frames and commits are shared by fewer posts then.
    """
    samples, users, channels = Samples("cross-node"), 1000, 100
    with Cluster(2, core=0, settings=PLAIN) as cluster:
        members = [[c % channels + 100 * k for k in range(10)] + [(c + 50) % channels + 100 * k for k in range(10)]
                   for c in range(channels)]
        town = Town(cluster, users, members)
        lines = write_lines("channels.txt", [f"{town.channels[u]} {town.channels[(u + 50) % channels]}" for u in range(50)])
        manual, (first, second) = town.hellos(manual=True), cluster.gateways.values()
        halves = [[user for user in range(users) if user // 100 % 2 == half] for half in range(2)]
        with Watch(first, 500, town.hellos(users=halves[0]), core=1) as one, \
                Watch(second, 500, town.hellos(users=halves[1]), core=1) as two:
            send = lambda window, rate, count: post(first, 50, manual, lines, window, rate, max(50, int(count * scale)), core=1)

            def at(rate, seconds=10):
                """Posts at this rate: what became of them, and the core's time a post."""
                one.reset()
                two.reset()
                meter = Meter(cluster, one, two)
                sent = send(32, rate, rate * seconds)
                seen = settle([one, two], 20 * sent["acked"])
                used, last = meter.stop(), last_pushes([one, two])
                cpu_s = used["server_cpu_s"] / sent["acked"]
                figures = {"per_s": round(rate), "cores": round(rate * cpu_s, 2), "last_push_p99_ms": last[len(last) * 99 // 100],
                           "last_push_p50_ms": last[len(last) // 2], "push_p99_ms": max(s["p99_ms"] for s in seen),
                           "ack_p99_ms": sent["p99_ms"], "refused": sent["refused"],
                           "missing": 20 * sent["acked"] - deliveries(seen), "foreign_core": used["foreign_core"]}
                return figures, cpu_s

            for _ in range(repeats):
                most = send(4, 0, 10_000)
                settle([one, two], 20 * most["acked"])
                half_peak, cpu_s = at(most["acked"] / most["span_s"] / 2)
                rate = 0.5 / cpu_s
                for _ in range(4):  # the fewer posts there are the more each costs
                    rate = 0.5 / at(rate, 2)[1]
                half_load, _ = at(rate)
                samples.add(**half_load, **{f"half_peak_{name}": value for name, value in half_peak.items()})
    return samples


def last_push(repeats, scale):
    """last-delivery: from one post in a channel with 10,000 listeners to the last of them; a node on one core."""
    samples, sockets = Samples("last-delivery"), int(10_000 * scale)
    with crowd(sockets) as (_, watch, publish):
        for _ in range(5 * repeats):
            watch.reset()
            sent = publish(1, 1, 1)
            seen = watch.settle(sockets)
            samples.add(last_push_ms=seen["max_ms"], missing=sockets - seen["deliveries"], refused=sent["refused"])
    return samples


def everybody(repeats, scale):
    """many-gateways: from one post in a channel with 10,000 members, who listen at each of ten gateways, to the last listener."""
    samples, gateways = Samples("many-gateways"), 10
    sockets = int(10_000 * scale)
    listeners = gateways * sockets
    with Cluster(gateways, settings=PLAIN) as cluster:
        town = Town(cluster, sockets, [list(range(sockets))])
        manual = town.hellos(manual=True, users=[0])
        channels = write_lines("channels.txt", town.channels)
        wait_until_quiet(cluster, cores=0.5)
        watches = []
        try:
            for port in cluster.gateways.values():
                watches.append(Watch(port, sockets, town.hellos(), core=None))
            began = time.monotonic()
            for _ in range(2 * repeats):
                time.sleep(3)
                for watch in watches:
                    watch.reset()
                sent = post(next(iter(cluster.gateways.values())), 1, manual, channels, 1, 1, 1, core=None)
                seen = settle(watches, listeners)
                rss = sum(machine.rss_kib(pid) for pid in cluster.pids.values()) // 1024
                samples.add(last_push_ms=max(of["max_ms"] for of in seen), missing=listeners - deliveries(seen),
                            refused=sent["refused"], closed=sum(of["closed"] for of in seen),
                            lagging=sum(of["lagging"] for of in seen), setup_s=round(town.made_s, 1), rss_mib=rss,
                            since_open_s=round(time.monotonic() - began))
        finally:
            for watch in watches:
                watch.kill()
    return samples


def growth(repeats, scale):
    """listener-scaling: server CPU of a delivery in one channel with 1,000 to 16,000 listeners."""
    samples = Samples("listener-scaling")
    for size in (1000, 4000, 16_000):
        sockets, posts = int(scale * size), 2_000_000 // size
        with crowd(sockets) as (node, watch, publish):
            for _ in range(repeats):
                seen, meter, _ = load_phase(node, watch, posts * sockets, lambda: publish(32, 0, posts))
                us = 1e6 * meter["server_cpu_s"] / max(1, seen["deliveries"])
                samples.add(**{f"us_{size}": round(us, 3), f"missing_{size}": posts * sockets - seen["deliveries"]})
    return samples


def among_a_million(repeats, scale):
    """million-channels: server CPU of a post to 1,000 channels that lie among a million, in turn with a node that has those
    1,000 alone; the first post of each, which wakes it, and the next ones. Both nodes hold the
    same messages and differ in channels alone. Channels fall asleep after 5 s here."""
    samples, users, used = Samples("million-channels"), 100, 1000
    # The node would otherwise refuse some of the posts that are to be measured.
    settings = {**PLAIN, "actors.channel_idle_ms": 5000, "actors.overload_delay_ms": 0}
    members = [[c % users] for c in range(used)]

    def cost(town, channels):
        lines = write_lines("channels.txt", [" ".join(channels[u::users]) for u in range(users)])
        manual = town.hellos(manual=True)
        for posts in (used, max(used, int(40 * used * min(1, 10 * scale)))):
            meter = Meter(town.node)
            sent = post(town.node.port, users, manual, lines, 4, 0, posts)
            if sent["acked"] != posts:
                raise RuntimeError(f"not all of {posts} were taken: {sent}")
            wait_until_quiet(town.node)
            yield 1e6 * meter.stop()["server_cpu_s"] / posts

    with Node(0, settings) as node, Node(0, settings) as other:
        large, small = Town(node, users, []), Town(other, users, members)
        large.grow(max(used, int(scale * 1_000_000)))
        chosen = large.channels[-used:]  # ids are drawn by chance: they lie all over the store
        large.join(chosen, members)
        wait_until_quiet(node)
        for _ in range(repeats):
            time.sleep(6)
            few, many = list(cost(small, small.channels)), list(cost(large, chosen))
            for name, us, base in zip(("first", "next"), many, few):
                samples.add(**{f"{name}_us": round(us, 1), f"{name}_x": round(us / base, 2)})
        samples.add(rss_mib=machine.rss_kib(node.pid) // 1024)
    return samples


def at_rest(repeats, _scale):
    """CPU of six nodes and a store that have nothing to do."""
    samples = Samples("idle-cluster")
    with Cluster(6, settings=PLAIN) as cluster:
        time.sleep(20)
        for _ in range(repeats):
            samples.add(percent_of_a_core=round(100 * idle(cluster, 30), 2))
    return samples


ROWS = {
    "cross-node": relayed,
    "last-delivery": last_push,
    "many-gateways": everybody,
    "listener-scaling": growth,
    "million-channels": among_a_million,
    "idle-cluster": at_rest,
}
