"""The short test of automatic failover."""

from witness import OneFlag

__all__ = ["OneFlag"]
