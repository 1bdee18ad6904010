"""The row of regions: two regions of two nodes each, with a delaying proxy on the links between them."""

from machine import Watch, deliveries, last_pushes, post, settle
from node import PLAIN, Cluster, Town, write_lines
from rows import Samples

ROUND_TRIP_MS = 100
CHANNELS, MEMBERS = 10, 20
POSTS_PER_S, SECONDS = 200, 5


def remote_delivery(repeats: int, scale: float) -> Samples:
    """The time from sending a post to its last delivery in the remote region, for a sender in either region."""
    samples, users, count = Samples("regions"), CHANNELS * MEMBERS, max(1, int(POSTS_PER_S * SECONDS * scale))
    with Cluster(2, settings=PLAIN, flags=["--regions", "2", "--region-rtt-ms", str(ROUND_TRIP_MS)]) as cluster:
        town = Town(cluster, users, [list(range(channel, users, CHANNELS)) for channel in range(CHANNELS)])
        # Each of the first users posts to their own channel. Each channel has members at both remote gateways.
        senders, channels = town.hellos(manual=True), write_lines("channels.txt", town.channels)
        ports, half = cluster.gateways, users // 2
        with (
            Watch(ports["node-3"], half, town.hellos(users=range(half)), core=None) as one,
            Watch(ports["node-4"], half, town.hellos(users=range(half, users)), core=None) as two,
        ):
            # Load the channels first, so that no sample includes that.
            settle(
                [one, two], MEMBERS * post(ports["node-3"], CHANNELS, senders, channels, 1, 0, CHANNELS, None)["acked"]
            )

            def measure(sender: str, name: str) -> dict[str, float]:
                one.reset()
                two.reset()
                sent = post(ports[sender], CHANNELS, senders, channels, 32, POSTS_PER_S, count, core=None)
                seen, last = settle([one, two], MEMBERS * sent["acked"]), last_pushes([one, two])
                return {
                    f"{name}_p50_ms": round(last[len(last) // 2], 1),
                    f"{name}_p99_ms": round(last[len(last) * 99 // 100], 1),
                    f"{name}_missing": MEMBERS * count - deliveries(seen),
                }

            for _ in range(repeats):
                samples.add(**measure("node-3", "from_remote"), **measure("node-1", "from_home"))
    return samples


ROWS = {"regions": remote_delivery}
