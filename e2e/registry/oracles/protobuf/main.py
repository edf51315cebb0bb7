"""Judges Ottla's Protobuf by protoc, by Python's protobuf and by the npm clients."""

import argparse
import base64
import json
import random
import subprocess
from collections import Counter
from pathlib import Path

import protoc
import schemas
import values
from google import type as google_types
from google.protobuf import json_format
from google.protobuf.message import DecodeError

FIXTURES = Path(__file__).parents[4] / "crates/registry-formats/tests/protobuf/fixtures"
# For each fixture: its imports, its first message, and a payload.
FIXTURE_FILES = {
    "common.proto": ([], "shop.common.Rule", b"\0"),
    "order.proto": (["common.proto"], "shop.Order", b"\0\x08\x01"),
    "legacy.proto": ([], "legacy.Search", b"\0\x0a\x01q"),
    "connect.proto": ([], "inventory.products.Value", b"\0\x08\x01"),
}
VALUES_PER_PAIR = 8
# Each verdict must have this share of the pairs.
MIN_SHARE = 0.2


class Ottla:
    def __init__(self, program):
        self.process = subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")

    def ask(self, files, **more):
        answer = self.exchange({**question(files), **more})
        assert "error" not in answer, (answer, files)
        return answer

    def exchange(self, request):
        print(json.dumps(request), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())


def question(files):
    """The last file is the schema, and the others are its imports."""
    *imports, (_, schema) = files.items()
    return {"schema": schema, "imports": dict(imports)}


def to_base64(payload):
    return base64.b64encode(payload).decode()


def check_descriptors(ottla, files):
    """Compares both directions with protoc. Returns a pool with Ottla's descriptors, and its answers."""
    compiled = protoc.compile_files(files)
    names = list(files)
    answers = {}
    for count, name in enumerate(names, 1):
        answers[name] = ottla.ask({path: files[path] for path in names[:count]})
        from_descriptor = ottla.ask({path: compiled[path] for path in names[:count]})
        assert from_descriptor["text"] == answers[name]["text"], (files, from_descriptor, answers[name])
    pool = protoc.load({name: answer["serialized"] for name, answer in answers.items()})
    printed = protoc.compile_files({name: answer["text"] for name, answer in answers.items()})
    for name in names:
        expected = protoc.with_options(pool, compiled[name])
        for descriptor in (answers[name]["serialized"], printed[name]):
            found = protoc.with_options(pool, descriptor)
            assert found == expected, f"{files[name]}\nprotoc: {expected}\nOttla: {found}"
    return pool, answers


def for_clients(answers, name, payload):
    *imports, (_, own) = answers.items()
    imports = [{"name": path, **answer} for path, answer in imports]
    return json.dumps({**own, "imports": imports, "name": name, "payload": to_base64(payload)})


def check_fixtures(ottla):
    for name, (imports, message, payload) in FIXTURE_FILES.items():
        files = {path: (FIXTURES / path).read_text(encoding="utf-8") for path in [*imports, name]}
        stored = (FIXTURES / name).with_suffix(".base64").read_text().strip()
        descriptor = protoc.compile_files(files)[name]
        assert stored == descriptor, f"protoc's descriptor of {name} is {descriptor}"
        _, answers = check_descriptors(ottla, files)
        # @confluentinc/schemaregistry 1.10 has this file under another name, and loads no schema that imports it.
        if "confluent/type/decimal.proto" not in files[name]:
            yield for_clients(answers, message, payload)


def check_files_of_protoc(ottla):
    """Google's own files, as text and as descriptors. descriptor.proto has most of what proto2 offers."""
    for name in ["any", "api", "descriptor", "struct", "type", "wrappers"]:
        text = (protoc.INCLUDE / f"google/protobuf/{name}.proto").read_text(encoding="utf-8")
        first = ottla.ask({name: text})
        assert ottla.ask({name: first["serialized"]})["text"] == first["text"], name
        compiled = protoc.compile_files({"file.proto": text})
        assert protoc.compile_files({"file.proto": first["text"]}) == compiled, name


def check_built_in_files(ottla):
    """A schema with Google's own file and one with the built-in file must read each other's values."""
    paths = sorted(path for folder in google_types.__path__ for path in Path(folder).glob("*.proto"))
    assert len(paths) >= 17
    rng = random.Random(0)
    for path in paths:
        text = path.read_text(encoding="utf-8")
        pool = protoc.load({})
        own = protoc.compile_files({"own.proto": text.replace("package google.type;", "package own;")})["own.proto"]
        file = pool.Add(protoc.descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(own)))
        name = next(iter([*file.message_types_by_name, *file.enum_types_by_name]))
        user = f'syntax = "proto3"; import "google/type/{path.name}"; message M {{ repeated google.type.{name} a = 1; }}'
        if file.enum_types_by_name:
            payloads = [bytes([0, 8, number]) for number in range(20)]
        else:
            messages = [values.fill(rng, protoc.message_class(pool, f"own.{name}")(), False) for _ in range(20)]
            payloads = [b"\0\x0a" + bytes([message.ByteSize()]) + message.SerializeToString() for message in messages]
        payloads = [to_base64(payload) for payload in payloads]
        built_in = ottla.ask({"user": user}, payloads=payloads)["values"]
        assert built_in == ottla.ask({f"google/type/{path.name}": text, "user": user}, payloads=payloads)["values"], path
        assert all("error" not in value for value in built_in), built_in


def check_values(ottla, rng, files, root):
    """Ottla accepts what Python writes. Python reads Ottla's JSON, and Ottla's bytes for it, as the same value."""
    messages = [values.fill(rng, root(), True) for _ in range(3)]
    payloads = [b"\0" + message.SerializeToString() for message in messages]
    answers = ottla.ask(files, payloads=[to_base64(payload) for payload in payloads])["values"]
    for message, answer in zip(messages, answers, strict=True):
        assert "error" not in answer, (files, message, answer)
        assert json_format.ParseDict(answer["json"], root()) == message, (files, message, answer)
        assert root.FromString(base64.b64decode(answer["payload"])[1:]) == message, (files, message, answer)
    return payloads[0]


def reads_all(rng, writer, reader):
    for _ in range(VALUES_PER_PAIR):
        written = values.fill(rng, writer(), False)
        try:
            read = reader.FromString(written.SerializeToString())
        except DecodeError:
            return False
        if not read.IsInitialized() or not values.preserves(written, read):
            return False
    return True


def check_pair(ottla, rng, counts):
    writer = schemas.generate(rng)
    reader = schemas.mutate(rng, writer)
    writer_files = schemas.files(writer)
    reader_files = schemas.files(reader)
    pool, answers = check_descriptors(ottla, writer_files)
    name = f"{writer.package}.Root"
    writer_root = protoc.message_class(pool, name)
    payload = check_values(ottla, rng, writer_files, writer_root)
    reader_root = protoc.message_class(protoc.load(protoc.compile_files(reader_files)), f"{reader.package}.Root")
    kinds = ottla.ask(reader_files, writer=question(writer_files))["kinds"]
    is_read = reads_all(rng, writer_root, reader_root)
    assert kinds or is_read, f"judged compatible, but data is lost:\nwriter: {writer_files}\nreader: {reader_files}"
    counts.update({*kinds, "incompatible" if kinds else "compatible"})
    counts["incompatible, and data is lost"] += not is_read
    return for_clients(answers, name, payload)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--pairs", type=int, required=True)
    parser.add_argument("--answers", required=True, help="the example protobuf_answers of ottla-registry-formats")
    parser.add_argument("--clients", required=True, help="clients.mjs, next to its node_modules")
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", flush=True)
    ottla = Ottla(arguments.answers)
    lines = list(check_fixtures(ottla))
    check_files_of_protoc(ottla)
    check_built_in_files(ottla)
    counts = Counter()
    for index in range(arguments.pairs):
        lines.append(check_pair(ottla, random.Random(f"{arguments.seed}/{index}"), counts))
    loaded = subprocess.check_output(["node", arguments.clients], input="\n".join(lines), encoding="utf-8", timeout=1800)
    assert int(loaded) == len(lines)
    for name, count in sorted(counts.items()):
        print(f"{count:6} {name}")
    print(f"{len(lines):6} loaded by both npm clients")
    assert min(counts["compatible"], counts["incompatible"]) >= MIN_SHARE * arguments.pairs, "one verdict is too rare"
    assert counts["incompatible, and data is lost"] >= MIN_SHARE / 2 * arguments.pairs, "the values find too few losses"


if __name__ == "__main__":
    main()
