"""Makes each mistake with the Java client and with librdkafka. The harm must occur, and both the broker and the tap must
report it. The corrected application must do no harm, and cause no finding.

With --kafka the broker is Apache Kafka, and only the tap reports.
"""

import contextlib
import socket
import subprocess
import sys
import time

from application import ALL, BATCH, Application
from libraries import ClientError, Java, Librdkafka
from world import PATIENCE, ROOT, Broker, Tap, fresh_folder, ottla


def auto_commit(app, is_wrong):
    """The second batch fails, and the application restarts."""
    setting = str(is_wrong).lower()
    app.start_consumer(setting)
    app.start_producer()
    app.process(app.receive())
    app.call("write", app.producer, app.output, *app.receive())
    app.call("abort", app.producer)
    app.call("close", app.name)
    app.start_consumer(setting)
    app.process(app.receive(2 * BATCH))
    app.await_results(ALL[:5] + ALL[10:] if is_wrong else ALL)


def offset_off_by_one(app, is_wrong):
    """The application restarts before the last batch."""
    app.start_consumer()
    app.start_producer()
    for batch in range(4):
        if batch == 3:
            app.call("close", app.name)
            app.start_consumer()
        app.process(app.receive(), step=0 if is_wrong else 1)
    app.await_results(ALL[:15] + ALL[14:] if is_wrong else ALL)


def no_rewind(app, is_wrong):
    """The second batch is aborted."""
    app.start_consumer()
    app.start_producer()
    app.process(app.receive())
    app.process(app.receive(), end="abort")
    if not is_wrong:
        app.call("seek", app.name, app.input, BATCH)
    app.process(app.receive(2 * BATCH))
    app.await_results(ALL[:5] + ALL[10:] if is_wrong else ALL)


def read_uncommitted(app, is_wrong):
    """A correct application has aborted one batch, and another one reads its output."""
    no_rewind(app, is_wrong=False)
    reader, isolation = f"{app.name}/reader", "read_uncommitted" if is_wrong else "read_committed"
    settings = [f"bootstrap.servers={app.bootstrap}", f"group.id={reader}", "auto.offset.reset=earliest"]
    app.call("consumer", reader, app.output, f"isolation.level={isolation}", *settings)
    values = [int(value) for value in app.call("poll", reader, ALL[-1])]
    app.call("close", reader)
    assert values == (ALL[:10] + ALL[5:] if is_wrong else ALL), values


def shared_transactional_id(app, is_wrong):
    """Two instances take turns, and each starts a new producer after a failure."""
    suffixes = ["", ""] if is_wrong else ["a", "b"]
    producers = [app.start_producer(suffix=suffix) for suffix in suffixes]
    for turn in range(4):
        try:
            app.call("write", producers[turn % 2], app.output, turn)
            app.call("commit", producers[turn % 2])
        except ClientError:
            producers[turn % 2] = app.start_producer(suffix=suffixes[turn % 2])
    app.await_results([] if is_wrong else ALL[:4])


def transactional_id_per_transaction(app, is_wrong):
    """Each transaction has a new producer. The eleventh crashes, and the twelfth takes its record over."""
    app.start_consumer()
    for number in range(12):
        app.start_producer("transaction.timeout.ms=600000", suffix=number if is_wrong else "")
        if number == 10:
            app.call("write", app.producer, app.output, *app.receive(1))
        else:
            app.process(app.receive(1) if number < 10 else [10])
    app.await_results(ALL[:10] if is_wrong else ALL[:11])


def transaction_timeout(app, is_wrong):
    """Processing takes 4 s."""
    app.start_consumer()
    app.start_producer(f"transaction.timeout.ms={2000 if is_wrong else 60000}")
    app.call("write", app.producer, app.output, *app.receive())
    time.sleep(4)
    with contextlib.suppress(ClientError):
        app.call("offsets", app.producer, app.name, app.input, BATCH)
        app.call("commit", app.producer)
    app.await_results([] if is_wrong else ALL[:5])


# Each with its severity, the offsets of its evidence, and a part of its fix.
MISTAKES = [
    (auto_commit, "warning", {"first": 5, "last": 9}, "enable.auto.commit=false"),
    (offset_off_by_one, "note", {"first": 19, "last": 19}, "+ 1"),
    (no_rewind, "note", {"first": 5, "last": 9}, "seek()"),
    (read_uncommitted, "note", {"first": 6, "last": 10}, "isolation.level=read_committed"),
    (shared_transactional_id, "warning", None, "transactional.id"),
    (transactional_id_per_transaction, "note", None, "transactional.id"),
    (transaction_timeout, "warning", None, "transaction.timeout.ms"),
]


def start_kafka(folder, stack):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    settings = ["group.initial.rebalance.delay.ms=0", "transaction.abort.timed.out.transaction.cleanup.interval.ms=200"]
    xtask = ROOT / "target/debug/xtask"
    # The download must not count against the time limit of the start.
    subprocess.run([xtask, "install", "kafka"], check=True)
    command = [xtask, "launch", "kafka", f"--dir={folder}/kafka", f"--port={port}"]
    log = stack.enter_context(open(folder / "kafka.log", "w"))
    stack.callback(subprocess.Popen([*command, *(f"--set={one}" for one in settings)], stdout=log, stderr=log).kill)
    ottla(f"127.0.0.1:{port}", "topic", "list", f"--timeout={PATIENCE}")
    return f"127.0.0.1:{port}"


def check_broker(broker, name, library, expected):
    def is_own(finding):
        return any((finding[field] or "").startswith(name) for field in ["group", "transactional_id", "topic"])

    findings = list(filter(is_own, broker.findings()))
    found = [(finding["code"], finding["severity"], finding["offsets"]) for finding in findings]
    assert found == ([expected[:3]] if expected else []), f"{name}: {findings}"
    for finding in findings:
        assert expected[3] in finding["fix"] and finding["clients"][0]["library"].startswith(library.software), finding


def main():
    folder = fresh_folder("mistakes")
    reports = set()
    with contextlib.ExitStack() as stack:
        broker = None if sys.argv[1:] == ["--kafka"] else Broker(folder)
        if broker:
            stack.callback(broker.kill)
        tap = Tap(folder, broker.bootstrap if broker else start_kafka(folder, stack))
        stack.callback(tap.process.kill)
        for library in [Librdkafka(), Java()]:
            stack.callback(library.end)
            for mistake, *expected in MISTAKES:
                code = mistake.__name__.replace("_", "-")
                for is_wrong in [True, False]:
                    name = f"{library.name}.{code}.{'wrong' if is_wrong else 'right'}"
                    mistake(Application(library, name, tap.bootstrap), is_wrong)
                    if broker:
                        check_broker(broker, name, library, (code, *expected) if is_wrong else None)
                    print("ok", name, flush=True)
                reports.add((expected[0], code, f"{library.name}.{code}.wrong"))
        found = tap.stop()
        assert found == reports, f"the tap has missed {reports - found}, and added {found - reports}"
        print("ok: the tap has reported the same")


if __name__ == "__main__":
    main()
