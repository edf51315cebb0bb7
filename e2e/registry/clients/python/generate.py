"""generate.py FOLDER: runs protoc on each revision of the schemas. Python gets its modules, and Node.js a descriptor set."""

import sys
from importlib import resources
from pathlib import Path

from grpc_tools import protoc

SCHEMAS = Path(__file__).resolve().parents[2] / "schemas"

for source in SCHEMAS.glob("*/order.proto"):
    out = Path(sys.argv[1]) / source.parent.name
    out.mkdir(parents=True, exist_ok=True)
    includes = [f"-I{folder}" for folder in (source.parent, SCHEMAS, resources.files("grpc_tools") / "_proto")]
    outputs = [f"--python_out={out}", f"--descriptor_set_out={out}/order.binpb", "--include_imports"]
    if protoc.main(["protoc", *includes, *outputs, "order.proto", "customer.proto"]) != 0:
        sys.exit(f"protoc refuses {source}")
