"""Runs the applications of applications.py in five libraries, and checks their output record by record.

No correct one may get a warning, and each wrong one must get its finding, from the broker and from the tap.
With --cluster, the correct ones run on three nodes while their partitions move from node to node.
"""

import contextlib
import itertools
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait

from application import Application
from applications import CORRECT, WRONG, two_partitions
from libraries import Java, Librdkafka
from more_libraries import Aiokafka, KafkaJs, KafkaPython
from world import PATIENCE, ROOT, Broker, Tap, fresh_folder, wait_until

LIBRARIES = [Java, Librdkafka, KafkaPython, Aiokafka, KafkaJs]
MOVE_SECONDS = 4


def name_of(library, program, is_wrong):
    return f"{library.name}.{program.__name__.replace('_', '-')}.{'wrong' if is_wrong else 'right'}"


def mistakes_of(library):
    return [(program, *finding) for program, only, *finding in WRONG if only in [None, library.name]]


def run_library(library, bootstrap, with_mistakes):
    runs = [(program, False) for program in CORRECT] + [(program, True) for program, *_ in mistakes_of(library) if with_mistakes]
    try:
        for program, is_wrong in runs:
            app = Application(library, name_of(library, program, is_wrong), bootstrap, 2 if program is two_partitions else 1)
            app.await_results(program(app, is_wrong=True) if is_wrong else program(app))
            app.stop()
            print(f"ok {app.name}", flush=True)
    finally:
        library.end()


def run_all(bootstrap, with_mistakes, disturb=lambda: None):
    with ThreadPoolExecutor(len(LIBRARIES)) as pool:
        runs = [pool.submit(run_library, library(), bootstrap, with_mistakes) for library in LIBRARIES]
        while wait(runs, MOVE_SECONDS).not_done:
            disturb()
    if errors := [run.exception() for run in runs if run.exception()]:
        raise ExceptionGroup("applications have failed", errors)


def check_no_false_alarms(findings):
    alarms = [one for one in findings if one["severity"] == "warning" and ".wrong" not in str([one["group"], one["transactional_id"]])]
    assert not alarms, alarms
    # The filters get this note, which shows that the rules were running.
    assert sum(one["code"] == "auto-commit" for one in findings) == len(LIBRARIES), findings


def through_tap(stack):
    folder = fresh_folder("programs")
    broker = Broker(folder)
    stack.callback(broker.kill)
    tap = Tap(folder, broker.bootstrap)
    stack.callback(tap.process.kill)
    run_all(tap.bootstrap, with_mistakes=True)
    findings, of_tap = broker.findings(), tap.stop()
    check_no_false_alarms(findings)
    assert all(name.endswith(".wrong") for severity, _, name in of_tap if severity == "warning"), of_tap
    for library in LIBRARIES:
        for program, severity, code, fix in mistakes_of(library):
            name = name_of(library, program, is_wrong=True)
            own = [one for one in findings if one["group"] == name]
            assert any((one["severity"], one["code"]) == (severity, code) and fix in one["fix"] for one in own), f"{name}: {own}"
            # The tap cannot be sure where a partition ends.
            assert ("note" if code == "offset-beyond-end" else severity, code, name) in of_tap, f"the tap has missed {name}"


def start_store(stack):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = [ROOT / "e2e/bucket/store", "versitygw"]
    subprocess.run(command, check=True)
    stack.callback(subprocess.Popen([*command, str(port), fresh_folder("store")]).kill)

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until(listens, "the store listens")
    return port


def on_cluster(stack):
    port = start_store(stack)
    nodes = []
    for number in range(3):
        nodes.append(Broker(fresh_folder(f"node-{number}"), port))
        stack.callback(nodes[-1].kill)
    leader, *replicas = nodes
    restarts = itertools.count()

    def restart_replica():
        replica = replicas[next(restarts) % 2]
        replica.process.terminate()
        replica.process.wait(PATIENCE)
        replica.start()

    run_all(leader.bootstrap, with_mistakes=False, disturb=restart_replica)
    check_no_false_alarms(leader.findings())
    count = next(restarts)
    assert count >= 2, "the partitions have hardly moved"
    print(f"replicas left and returned {count} times")


def main():
    with contextlib.ExitStack() as stack:
        (on_cluster if sys.argv[1:] == ["--cluster"] else through_tap)(stack)
    print(f"ok: no warning about {len(CORRECT)} correct applications in each of {len(LIBRARIES)} libraries")


if __name__ == "__main__":
    main()
