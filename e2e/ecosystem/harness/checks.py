"""Assertions whose messages say what differs."""

from collections import Counter


class Failure(Exception):
    """A check did not behave as expected, or could not be fetched or started."""


def check(holds, message):
    if not holds:
        raise Failure(message)


def equal(actual, expected, what):
    check(actual == expected, f"{what}: {actual!r}, expected {expected!r}")


def exactly_once(actual, expected, what):
    """Compares two lists of values, ignoring their order."""
    missing, extra = list(Counter(expected) - Counter(actual)), list(Counter(actual) - Counter(expected))
    check(not missing and not extra, f"{what}: {len(missing)} missing {missing[:5]}, {len(extra)} extra {extra[:5]}")
