"""The Ottla services of compose.cluster.yaml. Local servers replace the images of the bucket and of PostgreSQL."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from engine import IMAGE, ROOT, STATE, commit, committed, compose, run, succeeds, wait_until

FILE = ROOT / "compose.cluster.yaml"
NODES = {"node1": "localhost:9092", "node2": "localhost:9192", "node3": "localhost:9292"}
# Addresses of this network namespace, which the containers reach through their gateway.
SERVERS = {"bucket": "192.0.2.1", "primary": "192.0.2.2", "standby": "192.0.2.3"}
POSTGRES = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
NOBODY = 65534


def start_postgres(scope, model):
    """Prepares both servers with the scripts of the Compose file."""
    home = pathlib.Path(scope.enter_context(tempfile.TemporaryDirectory()))
    os.chown(home, NOBODY, NOBODY)
    password = model["services"]["primary"]["environment"]["POSTGRES_PASSWORD"]
    (home / "password").write_text(password)

    def as_server(name):
        variables = {"PATH": f"{POSTGRES}:/usr/bin:/bin", "PGDATA": f"{home}/{name}", "PGHOST": SERVERS[name], "PGPASSWORD": password}
        return {"env": variables, "user": NOBODY, "group": NOBODY, "cwd": "/"}

    def start(name, script):
        script = script.replace("$$", "$").replace("host=primary", f"host={SERVERS['primary']}")
        flags = f"-c listen_addresses={SERVERS[name]} -c unix_socket_directories= -c dynamic_shared_memory_type=mmap"
        log = scope.enter_context((STATE / f"{name}.log").open("w"))
        server = subprocess.Popen(["sh", "-ec", f"{script.rstrip()} {flags}"], stdout=log, stderr=log, **as_server(name))
        scope.callback(server.wait)
        scope.callback(server.send_signal, 3)
        wait_until(lambda: succeeds(POSTGRES / "pg_isready", **as_server(name)), f"the {name} starts")

    run(POSTGRES / "initdb", "--no-sync", "--auth=scram-sha-256", "-Upostgres", f"--pwfile={home}/password", **as_server("primary"))
    with (home / "primary/pg_hba.conf").open("a") as rules:
        rules.write("host all all all scram-sha-256\n")
    start("primary", "exec postgres")
    run("sh", "-ec", model["configs"]["prepare-primary"]["content"].replace("$$", "$"), **as_server("primary"))
    run(POSTGRES / "pg_ctl", "reload", **as_server("primary"))
    start("standby", model["services"]["standby"]["command"][-1])


def start_bucket(scope, model):
    shutil.rmtree(STATE / "bucket", ignore_errors=True)
    (STATE / "bucket/events").mkdir(parents=True)
    places = {":7070": f"{SERVERS['bucket']}:7070", "/data": STATE / "bucket"}
    words = [places.get(word, word) for word in model["services"]["bucket"]["command"]]
    scope.callback(subprocess.Popen([ROOT / "target/tools/versitygw", *words], stdout=subprocess.DEVNULL).kill)


def compose_file():
    model = json.loads(run(ROOT / "packaging/tool", "docker-compose", f"--file={FILE}", "config", "--format=json"))
    for address in SERVERS.values():
        run("ip", "address", "add", f"{address}/32", "dev", "lo")
    override = STATE / "local-servers.json"
    override.write_text(json.dumps({"services": {node: {"image": IMAGE, "extra_hosts": SERVERS} for node in NODES}}))
    everywhere = ",".join(NODES.values())
    with contextlib.ExitStack() as scope:
        start_bucket(scope, model)
        start_postgres(scope, model)
        command = scope.enter_context(compose(FILE, override))
        up = ["up", "--wait", "--no-build", "--pull=never", "--no-deps", *NODES]
        command(*up)
        values = []
        for node in NODES:
            command("stop", "--timeout=60", node)
            values.append(f"without {node}")
            commit(everywhere, values[-1])
            command(*up)
        command("down", "--timeout=0", *NODES)
        command(*up)
        for address in NODES.values():
            assert committed(address, len(values)) == values
        inside = run("podman", "run", "--rm", "--network=check_default", IMAGE, "cluster", "nodes", "--json", "-b", "node1:19092")
        assert [node["state"] for node in json.loads(inside)] == ["live"] * len(NODES), inside


CHECKS = [compose_file]
