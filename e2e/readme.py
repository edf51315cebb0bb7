"""Runs the blocks of README.md and of the client examples in their order and as printed, in an empty folder.

It needs the ports 9092 and 9080.

The output of a command must equal the printed one, in which `…` stands for any text. A client's block gets its imports,
and the libraries of `cargo xtask e2e`, which target/debug/xtask installs. The Rust block must be a part of a test in
integrations/rust.
"""

import os
import re
import subprocess
import tempfile
import textwrap
from contextlib import ExitStack
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# By language: the file, the text around the block, and the command.
PROGRAMS = {
    "python": ("main.py", "from confluent_kafka import Producer\n%s", '"$ROOT/target/e2e/confluent-kafka/venv/bin/python" main.py'),
    "java": (
        "Main.java",
        """import java.util.Map; import org.apache.kafka.clients.producer.*; import org.apache.kafka.common.serialization.*;
        class Main { public static void main(String[] arguments) throws Exception { %s } }""",
        'java -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp "$ROOT/target/e2e/java/jars/*" Main.java',
    ),
    "js": ("main.mjs", 'import { Kafka } from "kafkajs";\n%s', 'ln -s "$ROOT/e2e/clients/kafkajs/node_modules" . && node main.mjs'),
    "go": (
        "main.go",
        'package main\nimport ("context"; "github.com/twmb/franz-go/pkg/kgo")\nfunc main() {\n%s}',
        'cp "$ROOT"/e2e/clients/franz-go/go.* . && go run main.go',
    ),
}


def start_broker(cleanup):
    """Runs the README's command in the repository, but keeps the data out of it."""
    command = re.search(r"^    (cargo run .*)", (ROOT / "README.md").read_text(), re.M)[1]
    print("$", command, flush=True)
    environment = os.environ | {"OTTLA_DATA": str(Path.cwd() / "ottla-data")}
    process = cleanup.enter_context(subprocess.Popen(command.split(), cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True))
    cleanup.callback(process.terminate)
    banner = process.stdout.readline()
    assert banner.startswith("Ottla serves on 127.0.0.1:9092, pages at http://127.0.0.1:9080,"), banner


def run_command(command, expected):
    print("$", command, flush=True)
    if command.startswith("export PATH="):
        os.environ["PATH"] = subprocess.check_output(f'{command}; printf %s "$PATH"', shell=True, text=True, cwd=ROOT)
        return
    output = subprocess.check_output(command, shell=True, text=True)
    pattern = ".*".join(map(re.escape, expected.split("…")))
    assert re.fullmatch(pattern, output, re.S), f"the page has\n{expected}but the output is\n{output}"


def run_block(language, block):
    if language == "console":
        for step in re.split(r"^\$ ", block, flags=re.M)[1:]:
            run_command(*step.split("\n", 1))
    elif language == "rust":
        assert textwrap.indent(block, "    ") in (ROOT / "integrations/rust/tests/rdkafka.rs").read_text(), block
    else:
        file, frame, command = PROGRAMS[language]
        Path(file).write_text(frame % block)
        subprocess.run(command, shell=True, check=True, timeout=300)


subprocess.run([ROOT / "target/debug/xtask", "install", "confluent-kafka", "java", "kafkajs", "franz-go", "kcat"], check=True)
with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
    os.chdir(folder)
    os.environ.update(ROOT=str(ROOT))
    start_broker(stack)
    for page in ["README.md", "docs/guide/client-examples.md"]:
        blocks = re.findall(r"^```(\w*)\n(.*?)^```", (ROOT / page).read_text(), re.M | re.S)
        assert blocks
        for found in blocks:
            run_block(*found)
        print(f"{len(blocks)} blocks of {page} work as printed")
