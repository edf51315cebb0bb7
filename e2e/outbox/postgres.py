"""A PostgreSQL primary with an optional standby, and the ways in which they fail."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import psycopg
from processes import PATIENCE, free_port, kill, stat_fields, wait_until

BIN = pathlib.Path(os.environ.get("POSTGRES_BIN") or max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres")).parent)
VERSION = int(subprocess.check_output([BIN / "postgres", "--version"]).split()[2].split(b".")[0])
PASSWORD = "hidden:7f3a9c"
# PostgreSQL refuses to run as root. No variable of the user reaches it.
AS_SERVER = {"cwd": "/", "env": {"PGPASSWORD": PASSWORD}} | ({"user": 65534, "group": 65534} if os.geteuid() == 0 else {})
SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
wal_level = logical
wal_retrieve_retry_interval = 100ms
dynamic_shared_memory_type = mmap
# Killing a process loses no written data.
fsync = off
"""


def hand_over(path):
    os.chown(path, AS_SERVER.get("user", -1), AS_SERVER.get("group", -1))
    return path


def run(program, *arguments):
    result = subprocess.run([BIN / program, *arguments], capture_output=True, text=True, timeout=PATIENCE, **AS_SERVER)
    assert result.returncode == 0, result.stdout + result.stderr


class Server:
    def __init__(self, scope, home):
        self.scope = scope
        self.port = free_port()
        self.data = home / str(self.port)
        self.peer_port = 0
        self.process = None

    def url(self, user="postgres"):
        return f"postgres://{user}@127.0.0.1:{self.port}/postgres"

    def create(self):
        self.remove()
        run("initdb", "--no-sync", "--auth=scram-sha-256", "-Upostgres", "-EUTF8", f"--pwfile={self.data.parent}/password", self.data)
        with open(self.data / "postgresql.conf", "a") as file:
            file.write(SETTINGS)
        self.start()
        self.sql(f"CREATE ROLE ottla LOGIN REPLICATION PASSWORD '{PASSWORD}'")

    def start(self):
        peer = f"host=127.0.0.1 port={self.peer_port} user=postgres dbname=postgres application_name=standby"
        command = [BIN / "postgres", "-D", self.data, f"--port={self.port}", f"--primary_conninfo={peer}"]
        self.process = self.scope.spawn(f"postgres-{self.port}", command, **AS_SERVER)
        self.scope.callback(self.kill)
        self.await_true("SELECT true")

    def stop(self):
        """A fast shutdown."""
        self.process.send_signal(signal.SIGINT)
        self.process.wait(PATIENCE)

    def kill(self):
        """Kills all its processes, as if its machine had failed."""
        if self.process and self.process.poll() is None:
            self.process.send_signal(signal.SIGSTOP)
            wait_until(lambda: stat_fields(self.process.pid)[0] == "T" and not self.kill_children(), "PostgreSQL ends")
            kill(self.process)

    def kill_children(self):
        stats = {int(name): stat_fields(name) for name in os.listdir("/proc") if name.isdigit()}
        children = [pid for pid, stat in stats.items() if stat and stat[0] != "Z" and int(stat[1]) == self.process.pid]
        for pid in children:
            os.kill(pid, signal.SIGKILL)
        return children

    def remove(self):
        self.kill()
        shutil.rmtree(self.data, ignore_errors=True)

    def connect(self, **options):
        return psycopg.connect(self.url(), password=PASSWORD, **options)

    def sql(self, statements, parameters=None):
        with self.connect(autocommit=True) as connection:
            cursor = connection.execute(statements, parameters)
            return cursor.fetchall() if cursor.description else None

    def value(self, query):
        return self.sql(query)[0][0]

    def await_true(self, query):
        def holds():
            with contextlib.suppress(psycopg.OperationalError):
                return self.sql(query) == [(True,)]

        wait_until(holds, query)

    def set(self, **settings):
        loaded = self.value("SELECT pg_conf_load_time()")
        for name, value in settings.items():
            self.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql("SELECT pg_reload_conf()")
        self.await_true(f"SELECT pg_conf_load_time() > '{loaded}'")

    def drop_slots(self):
        def attempt():
            slots = "FROM pg_replication_slots WHERE slot_type = 'logical'"
            with self.connect(autocommit=True) as connection, contextlib.suppress(psycopg.DatabaseError):
                connection.execute(f"SELECT pg_terminate_backend(active_pid) {slots}")
                return connection.execute(f"SELECT pg_sleep(0.02), pg_drop_replication_slot(slot_name) {slots}")

        wait_until(attempt, "the slots are dropped")


class Pair:
    def __init__(self, scope):
        # The servers' user may have no access to the repository.
        self.home = hand_over(pathlib.Path(scope.enter_context(tempfile.TemporaryDirectory(prefix="ottla-outbox-", dir="/var/tmp"))))
        (self.home / "password").write_text(PASSWORD)
        self.primary = Server(scope, self.home)
        self.standby = Server(scope, self.home)
        self.primary.peer_port = self.standby.port
        self.standby.peer_port = self.primary.port
        self.primary.create()

    def url(self, user):
        return f"postgres://{user}@127.0.0.1:{self.primary.port},127.0.0.1:{self.standby.port}/postgres"

    def build_standby(self, is_synchronous=True):
        self.standby.remove()
        self.primary.set(wal_keep_size="256MB", synchronous_standby_names="standby" if is_synchronous else "")
        run("pg_basebackup", "-d", self.primary.url(), "--checkpoint=fast", "--no-sync", "--no-manifest", "-R", "-D", self.standby.data)
        self.standby.start()
        self.primary.await_true("SELECT state = 'streaming' FROM pg_stat_replication WHERE application_name = 'standby'")

    def promote(self):
        self.standby.await_true("SELECT pg_promote()")
        self.primary, self.standby = self.standby, self.primary

    def fail_over(self):
        self.primary.kill()
        self.promote()
        self.build_standby()
