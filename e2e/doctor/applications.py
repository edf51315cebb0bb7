"""Correct applications that look suspicious. Some have a wrong variant, from which they differ as its finding advises.

Each returns the output that it must have written.
"""

import contextlib

from application import ALL, BATCH
from libraries import ClientError


def windows(app):
    """Each record closes the window of the one before it. The application commits the start of the open window."""
    for _ in range(2):
        app.restart()
        held = []
        for _ in range(7):
            held += app.receive(1)
            if len(held) > 1:
                app.process([held.pop(0)])
    return ALL[:13]


def request_reply(app):
    """With two callers, one request is always waiting."""
    app.restart()
    waiting = app.receive(1)
    for _ in range(19):
        waiting += app.receive(1)
        app.process([waiting.pop(0)])
    return ALL[:19]


def large_records(app):
    """A Fetch holds one record, so the last one that was prefetched is not the last one of the partition."""
    app.arrive(16, key=bytes(600_000))
    app.restart()
    done = 0
    while done < 16:
        values = app.call("poll", app.name, done)
        app.process(values)
        done += len(values)
    return ALL[:16]


def filter_after_abort(app):
    """The consumer itself commits a record without output, right after a rewind."""
    app.restart()
    app.process(app.receive())
    app.process(app.receive()[1:], end="abort")
    app.call("seek", app.name, app.input, BATCH)
    values = app.call("poll", app.name, 9)
    app.call("mark", app.name, app.input, BATCH + 1)
    app.process(values[1:])
    return ALL[:5] + ALL[6:10]


def timer(app):
    """After a restart, a timer writes a record and sends the unchanged position."""
    app.restart()
    app.process(app.receive())
    app.restart()
    values = app.receive()
    app.transact([-1], BATCH)
    app.process(values)
    return ALL[:5] + [-1] + ALL[5:10]


def replay(app):
    """Another instance deliberately processes everything again."""
    app.restart("a")
    app.process(app.receive())
    app.restart("b")
    app.receive()
    app.call("seek", app.name, app.input, 0)
    for value in app.call("poll", app.name, 9):
        app.process([value])
    return ALL[:5] + ALL[:10]


def first_abort(app, is_wrong=False):
    """The group's first transaction aborts, so there is no committed offset to seek to."""
    app.restart()
    values = app.receive()
    app.process(values, end="abort")
    if not is_wrong:
        app.call("seek", app.name, app.input, int(values[0]))
    app.process(app.receive())
    return ALL[5:10] if is_wrong else ALL[:10]


def draining_job(app, is_wrong=False):
    """A job processes its backlog one record at a time, and exits. The wrong one omits the + 1."""
    for _ in range(2):
        app.restart()
        for value in app.receive():
            app.process([value], step=0 if is_wrong else 1)
    return ALL[:5] + ALL[4:10] if is_wrong else ALL[:10]


def text_offsets(app, is_wrong=False):
    """The wrong one adds 1 to an offset that is a string."""
    for _ in range(2):
        app.restart()
        values = app.receive()
        app.transact(values, values[-1] + "1" if is_wrong else int(values[-1]) + 1)
    return ALL[:5] + ALL[:10] if is_wrong else ALL[:10]


def two_partitions(app, is_wrong=False):
    """Each batch spans two partitions. The wrong one sends only the offset of its last record."""
    for end in [BATCH, 2 * BATCH]:
        app.arrive(BATCH, partition=1)
        app.arrive(BATCH, partition=0)
        app.restart()
        values = sorted(app.call("poll", app.name, app.arrived - BATCH - 1, app.arrived - 1), key=int)
        app.transact(values, *([end] if is_wrong else [end, end]))
    return ALL[:10] + ALL[:5] + ALL[10:] if is_wrong else ALL


def handovers(app, is_wrong=False):
    """The partition changes its owner during slow transactions. The id names the partition, or wrongly the instance."""
    app.restart()
    for instance in range(4):
        former = app.producer
        app.call("write", former, app.output, *app.receive())
        app.restart(instance if is_wrong else "")
        app.process(app.call("poll", app.name, app.arrived - 1))
        with contextlib.suppress(ClientError):
            app.call("offsets", former, app.name, app.input, app.arrived)
            app.call("commit", former)
    return [value for start in ALL[::BATCH] for value in 2 * ALL[start : start + BATCH]] if is_wrong else ALL


CORRECT = [windows, request_reply, large_records, filter_after_abort, timer, replay]
CORRECT += [first_abort, draining_job, text_offsets, two_partitions, handovers]

# The application, the library unless it is any, the finding's severity and code, and a part of its fix.
WRONG = [
    (first_abort, None, "note", "no-rewind", "first record in the aborted batch"),
    (draining_job, None, "warning", "offset-off-by-one", "+ 1"),
    (two_partitions, None, "note", "uncommitted-partition", "every partition"),
    (text_offsets, "kafkajs", "warning", "offset-beyond-end", "BigInt"),
    (handovers, "kafkajs", "warning", "duplicate-processing", "one transactionalId per input partition"),
    (handovers, "aiokafka", "warning", "duplicate-processing", "one transactional_id per input partition"),
]
