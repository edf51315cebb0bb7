"""Generates values that are likely to be valid for a schema, and near its limits. The validator decides which are."""

import re

from schemas import NAMES, SCALARS, TYPES

SCALAR_TYPES = {"null": (type(None),), "boolean": (bool,), "integer": (int,), "number": (int, float), "string": (str,)}


def property_schemas(parts, name):
    schemas = []
    for part in parts:
        own = [schema for pattern, schema in part.get("patternProperties", {}).items() if re.search(pattern, name)]
        own += [schema for declared, schema in part.get("properties", {}).items() if declared == name]
        schemas += own or [part.get("additionalProperties", True)]
    return schemas


class Values:
    def __init__(self, random, document):
        self.random = random
        self.document = document

    def parts(self, schema):
        """The schema, and a random choice of the subschemas that apply to the same value."""
        if not isinstance(schema, dict):
            return []
        children = list(schema.get("allOf", []))
        children += [self.random.choice(schema[keyword]) for keyword in ("anyOf", "oneOf") if keyword in schema]
        children += [schema[keyword] for keyword in ("if", "then", "else") if keyword in schema and self.random.random() < 0.5]
        if "$ref" in schema:
            children.append(self.document if schema["$ref"] == "#" else self.document["definitions"]["d"])
        return [schema] + [part for child in children for part in self.parts(child)]

    def value(self, schemas, depth=4):
        random = self.random
        parts = [part for schema in schemas for part in self.parts(schema)]
        types = TYPES if depth > 0 else TYPES[:5]
        for part in parts:
            if "const" in part or "enum" in part:
                return part["const"] if "const" in part else random.choice(part["enum"])
            names = part.get("type", TYPES)
            types = [name for name in types if name in names or (name == "integer" and "number" in names)]
        if "object" in types and any("properties" in part for part in parts):
            types = types + ["object"] * 4
        name = random.choice(types or ["null"])
        if name == "object":
            return self.object(parts, depth)
        if name == "array":
            return [self.element(parts, index, depth) for index in range(random.randint(0, 3))]
        return random.choice([value for value in SCALARS if type(value) in SCALAR_TYPES[name]])

    def object(self, parts, depth):
        random = self.random
        names = [name for part in parts for name in part.get("required", [])]
        names += [name for part in parts for name in part.get("properties", {}) if random.random() < 0.5]
        if random.random() < 0.4:
            names += random.sample([*NAMES, "tag", "c", "bb", "x_2"], random.randint(1, 2))
        return {name: self.value(property_schemas(parts, name), depth - 1) for name in dict.fromkeys(names)}

    def element(self, parts, index, depth):
        schemas = []
        for part in parts:
            items = part.get("items", True)
            prefix, rest = (items, part.get("additionalItems", True)) if isinstance(items, list) else (part.get("prefixItems", []), items)
            schemas.append(prefix[index] if index < len(prefix) else rest)
            if "contains" in part and self.random.random() < 0.5:
                schemas.append(part["contains"])
        return self.value(schemas, depth - 1)
