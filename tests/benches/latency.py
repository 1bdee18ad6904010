"""The length of a latency's sample. Each sample also reports `foreign_core`, the other load on the machine."""

# In a shorter sample, a few slow posts decide a percentile, and other activity on the machine decides those.
SAMPLE_SECONDS = 30


def seconds(scale: float) -> int:
    """Returns the length of a sample, which is shorter in a trial run."""
    return max(1, round(SAMPLE_SECONDS * min(scale, 1)))
