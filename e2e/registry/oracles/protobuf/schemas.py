"""Generates a schema with one import, and changes it."""

import copy
from dataclasses import dataclass, field

KEYS = [
    "int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string",
]
SCALARS = [*KEYS, "bytes", "float", "double"]
# The first is the message of the payloads, and the last is imported.
MESSAGES = ["Root", "Part", "Other", "lib.Item"]
DEFAULTS = {
    "double": ["1e100", "-0.5", "inf", "-inf", "nan", "123456789.125", "1e-7", "3", "0.30000000000000004"],
    "float": ["0.1", "1e20", "16777216", "-2.5e-5"],
    "string": ['"a\\"b"', '"é\\n"', '""'],
    "bytes": ['"\\0\\xff\'"'],
    "bool": ["true"],
    "int32": ["-0x7f", "010"],
    "uint64": ["18446744073709551615"],
}
OPTIONS = ["deprecated = true", "(confluent.field_meta).doc = 'd'", "(confluent.field_meta) = { tags: ['a', 'b'] }"]


@dataclass
class Field:
    name: str
    type: str
    # "", "optional", "required", "repeated", "map KEY" or "oneof NAME"
    label: str
    # Chooses its options.
    style: int


@dataclass
class Schema:
    syntax: str
    package: str = "app"
    constants: int = 3
    has_spare: bool = True
    # For each message: its fields by number.
    messages: dict = field(default_factory=dict)


def random_type(rng, owner):
    named = MESSAGES[-1:] if owner == MESSAGES[-1] else [*MESSAGES, "Color"]
    return rng.choice(named if rng.random() < 0.3 else SCALARS)


def random_label(rng, schema, type_name):
    labels = ["", "", "optional", "repeated", f"map {rng.choice(KEYS)}", "oneof one", "oneof one", "oneof two"]
    # A required message could be endless, and the rules allow a required enum to lose its constants.
    if schema.syntax == "proto2" and type_name in SCALARS:
        labels.append("required")
    return rng.choice(labels)


def add_field(rng, schema, owner):
    fields = schema.messages[owner]
    number = rng.choice([number for number in [*range(1, 20), 300, 536870911] if number not in fields])
    type_name = random_type(rng, owner)
    fields[number] = Field(f"field_{number}", type_name, random_label(rng, schema, type_name), rng.randrange(1000))


def generate(rng):
    schema = Schema(rng.choice(["proto2", "proto3"]), messages={name: {} for name in MESSAGES})
    for owner in MESSAGES:
        for _ in range(rng.randint(2, 6)):
            add_field(rng, schema, owner)
    return schema


def mutate(rng, original):
    schema = copy.deepcopy(original)
    for _ in range(rng.randint(1, 3)):
        owner = rng.choice([MESSAGES[0], *MESSAGES])
        fields = schema.messages[owner]
        change = rng.choice(["add", "remove", "rename", "type", "type", "label", "label", "oneof", "file"])
        if change == "add" or not fields:
            add_field(rng, schema, owner)
            continue
        number = rng.choice(list(fields))
        chosen = fields[number]
        if change == "remove":
            del fields[number]
        elif change == "rename":
            chosen.name += "_x"
        elif change == "type":
            chosen.type = rng.choice(SCALARS) if chosen.label == "required" else random_type(rng, owner)
        elif change == "label":
            chosen.label = random_label(rng, schema, chosen.type)
        elif change == "oneof":
            for moved in [chosen, rng.choice(list(fields.values()))]:
                moved.label = "oneof three"
        else:
            setattr(schema, *rng.choice([("package", "app2"), ("has_spare", False), ("constants", 2), ("constants", 4)]))
    return schema


def print_field(schema, number, item):
    kind, _, key = item.label.partition(" ")
    options = []
    if item.style % 7 == 0:
        options.append(OPTIONS[item.style % len(OPTIONS)])
    if item.style % 11 == 0:
        options.append(f"json_name = 'j{number}'")
    if kind == "repeated" and item.type in KEYS[:-1] and item.style % 3 == 0:
        options.append(f"packed = {str(schema.syntax == 'proto2').lower()}")
    if schema.syntax == "proto2" and kind not in ("map", "repeated") and item.type in DEFAULTS:
        options.append(f"default = {DEFAULTS[item.type][item.style % len(DEFAULTS[item.type])]}")
    label = "" if kind == "oneof" else kind or ("optional" if schema.syntax == "proto2" else "")
    declared = f"map<{key}, {item.type}>" if kind == "map" else f"{label} {item.type}"
    brackets = f" [{', '.join(options)}]" if options else ""
    return f"{declared} {item.name} = {number}{brackets};"


def print_message(schema, name):
    statements = []
    oneofs = {}
    for number, item in schema.messages[name].items():
        line = print_field(schema, number, item)
        if not item.label.startswith("oneof"):
            statements.append([line])
        elif item.label in oneofs:
            oneofs[item.label].insert(-1, line)
        else:
            oneofs[item.label] = [f"{item.label} {{", line, "}"]
            statements.append(oneofs[item.label])
    # Between the fields, so that it stands between the entries of maps.
    statements.insert(len(statements) // 2, ["message Nested {}"])
    body = "\n".join(" ".join(statement) for statement in statements)
    return f"message {name.split('.')[-1]} {{\n{body}\n}}\n"


def files(schema):
    """Returns the texts of the import and of the schema."""
    header = f'syntax = "{schema.syntax}";\n'
    constants = " ".join(f"C{number} = {number};" for number in range(schema.constants))
    own = "".join(print_message(schema, name) for name in MESSAGES[:-1])
    spare = "message Spare {}" if schema.has_spare else ""
    imports = 'import "lib.proto"; import "confluent/meta.proto";'
    return {
        "lib.proto": f'{header}package lib; import "confluent/meta.proto";\n{print_message(schema, MESSAGES[-1])}',
        "app.proto": f"{header}package {schema.package}; {imports}\nenum Color {{ {constants} }}\n{own}{spare}",
    }
