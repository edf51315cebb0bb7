"""Runs protoc, and loads descriptors as Confluent's deserializer does."""

import base64
import os
import tempfile
from contextlib import contextmanager
from pathlib import Path

import grpc_tools
from confluent_kafka.schema_registry.common.protobuf import _init_pool, _str_to_proto
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from grpc_tools import protoc

INCLUDE = Path(grpc_tools.__file__).parent / "_proto"
CONFLUENT = ["confluent/meta.proto", "confluent/type/decimal.proto", "google/type/date.proto"]


def client_pool():
    pool = descriptor_pool.DescriptorPool()
    _init_pool(pool)
    return pool


def built_in_files():
    files = descriptor_pb2.FileDescriptorSet()
    pool = client_pool()
    for name in CONFLUENT:
        files.file.add().ParseFromString(pool.FindFileByName(name).serialized_pb)
    return files.SerializeToString()


BUILT_IN = built_in_files()


@contextmanager
def errors_to(path):
    """protoc runs in this process, and warns of every unused import."""
    original = os.dup(2)
    with path.open("w") as file:
        os.dup2(file.fileno(), 2)
    try:
        yield
    finally:
        os.dup2(original, 2)
        os.close(original)


def compile_files(files):
    """Returns the descriptor of each file in base64."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "built-in").write_bytes(BUILT_IN)
        for path, text in files.items():
            (folder / path).write_text(text, encoding="utf-8")
        options = [f"-I{folder}", f"-I{INCLUDE}", f"--descriptor_set_in={folder}/built-in", f"-o{folder}/out"]
        with errors_to(folder / "errors"):
            status = protoc.main(["protoc", *options, *files])
        assert status == 0, ((folder / "errors").read_text(), files)
        compiled = descriptor_pb2.FileDescriptorSet.FromString((folder / "out").read_bytes())
    return {file.name: base64.b64encode(file.SerializeToString()).decode() for file in compiled.file}


def load(descriptors):
    """Returns a pool with the files. Each stands after its imports."""
    pool = client_pool()
    for name, descriptor in descriptors.items():
        pool.Add(_str_to_proto(name, descriptor))
    return pool


def message_class(pool, name):
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


def with_options(pool, descriptor):
    """Parses a descriptor with the custom options of the pool, and without its name."""
    file = message_class(pool, "google.protobuf.FileDescriptorProto").FromString(base64.b64decode(descriptor))
    file.ClearField("name")
    return file
