"""The test of two storing regions that needs no database."""

from storing_regions import Embedded

__all__ = ["Embedded"]
