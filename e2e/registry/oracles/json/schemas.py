"""Generates schemas and changes them. All are made of a few names and numbers, so that their values often meet."""

import copy

DRAFTS = {"7": "http://json-schema.org/draft-07/schema#", "2020-12": "https://json-schema.org/draft/2020-12/schema"}
NAMES = ["a", "b", "ab", "x_1"]
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
# Python divides floats, so fractions are exact in binary.
SCALARS = [None, True, False, -1, 0, 1, 2, 3, 4, 5, 6, -0.5, 0.5, 1.5, 2.0, 4.5, "", "a", "b", "ab", "ba", "abab"]
PATTERNS = ["^a", "^b", "b$", "^x_", "^a?b"]
ONE = ["items", "additionalItems", "contains", "additionalProperties", "propertyNames", "not", "if", "then", "else",
       "unevaluatedProperties", "unevaluatedItems"]
LISTS = ["allOf", "anyOf", "oneOf", "prefixItems", "items"]
MAPS = ["properties", "patternProperties", "dependentSchemas", "dependencies", "definitions"]


def subschemas(schema):
    """The schema and each subschema that is an object."""
    if not isinstance(schema, dict):
        return
    yield schema
    for keyword, value in schema.items():
        if keyword in LISTS and isinstance(value, list):
            children = value
        elif keyword in MAPS:
            children = value.values()
        else:
            children = [value] if keyword in ONE else []
        for child in children:
            yield from subschemas(child)


class Schemas:
    def __init__(self, random, draft):
        self.random = random
        self.draft = draft
        self.modern = draft != "7"

    def document(self):
        # The root and the definition are objects or arrays with references only in members, so no cycle is endless.
        root = self.random.choice([self.object, self.object, self.array, self.union, self.mixture])(2)
        return {"$schema": DRAFTS[self.draft], **root, "definitions": {"d": self.random.choice([self.object, self.array])(1)}}

    def member(self, depth):
        """A schema for a property or an element."""
        if self.random.random() < 0.12:
            return {"$ref": self.random.choice(["#", "#/definitions/d", "#/definitions/d"])}
        return self.schema(depth)

    def schema(self, depth):
        if depth <= 0 or self.random.random() < 0.3:
            return self.random.choice([self.scalar] * 9 + [lambda: self.random.random() < 0.6])()
        return self.random.choice([self.object, self.object, self.array, self.union, self.mixture])(depth)

    def some(self, choices, most):
        return self.random.sample(choices, self.random.randint(1, most))

    def constants(self):
        return self.some([value for value in SCALARS if value != 2.0] + [2, [1], {"a": 1}], 4)

    def scalar(self):
        random = self.random
        if random.random() < 0.2:
            return {"enum": self.constants()}
        name = random.choice(TYPES[:5])
        keywords = {"integer": self.number_keyword, "number": self.number_keyword, "string": self.string_keyword}
        return {"type": name, **(keywords[name]() if name in keywords and random.random() < 0.6 else {})}

    def number_keyword(self):
        keyword = self.random.choice(["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"])
        return {keyword: self.random.choice([0.5, 1, 2, 3, 4] + ([] if keyword == "multipleOf" else [0, 1.5]))}

    def string_keyword(self):
        if self.random.random() < 0.3:
            return {"pattern": self.random.choice(PATTERNS)}
        return {self.random.choice(["minLength", "maxLength"]): self.random.randint(0, 3)}

    def object(self, depth):
        random = self.random
        names = self.some(NAMES, 3)
        schema = {"type": "object", "properties": {name: self.member(depth - 1) for name in names}}
        schema["required"] = [name for name in names if random.random() < 0.3]
        if random.random() < 0.5:
            schema[random.choice(["additionalProperties"] + ["unevaluatedProperties"] * self.modern)] = False
        return {**schema, **(self.object_keyword(depth) if random.random() < 0.4 else {})}

    def object_keyword(self, depth):
        random = self.random
        return random.choice([
            lambda: {"required": self.some(NAMES, 2)},
            lambda: {"properties": {name: self.member(depth - 1) for name in self.some(NAMES, 2)}},
            lambda: {"additionalProperties": random.choice([True, False, self.member(depth - 1)])},
            lambda: {"unevaluatedProperties": random.choice([False, self.member(depth - 1)])},
            lambda: {"patternProperties": {pattern: self.member(depth - 1) for pattern in self.some(PATTERNS, 2)}},
            lambda: {random.choice(["minProperties", "maxProperties"]): random.randint(0, 3)},
            lambda: {"propertyNames": random.choice([self.string_keyword(), {"enum": self.some(NAMES, 3)}])},
            lambda: {"dependentRequired" if self.modern else "dependencies": {random.choice(NAMES): self.some(NAMES, 2)}},
            lambda: {"dependentSchemas" if self.modern else "dependencies": {random.choice(NAMES): self.object_keyword(depth - 1)}},
        ])()

    def array(self, depth):
        schema = {"type": "array", **({"items": self.member(depth - 1)} if self.random.random() < 0.6 else {})}
        return {**schema, **self.array_keyword(depth)}

    def array_keyword(self, depth):
        random = self.random
        tuple_keyword, rest = ("prefixItems", "items") if self.modern else ("items", "additionalItems")
        return random.choice([
            lambda: {tuple_keyword: [self.member(depth - 1) for _ in range(random.randint(1, 2))]},
            lambda: {tuple_keyword: [self.member(depth - 1)], rest: random.choice([False, self.scalar()])},
            lambda: {"unevaluatedItems": random.choice([False, self.scalar()])},
            lambda: {random.choice(["minItems", "maxItems"]): random.randint(0, 3)},
            lambda: {"uniqueItems": True},
            lambda: {"contains": self.scalar(), random.choice(["minContains", "maxContains", "x-own"]): random.randint(0, 2)},
        ])()

    def tagged(self, tag, depth):
        schema = self.object(depth)
        schema["properties"]["tag"] = {"const": tag}
        schema["required"] = [*schema["required"], "tag"]
        return schema

    def union(self, depth):
        random = self.random
        branches = random.choice([
            lambda: [{"type": "null"}, self.schema(depth)],
            lambda: [self.tagged(tag, depth - 1) for tag in self.some(["a", "b", 1], 3)],
            lambda: [self.schema(depth - 1) for _ in range(random.randint(1, 3))],
        ])()
        return {random.choice(["anyOf", "oneOf"]): branches}

    def keyword(self, depth):
        """Any keyword that suits a schema of any type."""
        random = self.random

        def part():
            return random.choice([self.schema, self.object_keyword, self.object_keyword, self.array_keyword])(depth - 1)

        return random.choice([
            lambda: {"type": self.some(TYPES, 4)},
            lambda: random.choice([{"enum": self.constants()}, {"const": random.choice(SCALARS)}]),
            self.number_keyword,
            self.string_keyword,
            lambda: self.object_keyword(depth),
            lambda: self.object_keyword(depth),
            lambda: self.array_keyword(depth),
            lambda: {random.choice(["allOf", "anyOf", "oneOf"]): [part() for _ in range(random.randint(1, 3))]},
            lambda: {"not": part()},
            lambda: {"if": part(), **{outcome: part() for outcome in self.some(["then", "else"], 2)}},
        ])()

    def mixture(self, depth):
        return {key: value for _ in range(self.random.randint(1, 4)) for key, value in self.keyword(depth).items()}

    def mutate(self, document):
        document = copy.deepcopy(document)
        for _ in range(self.random.choice([1, 1, 2])):
            self.change(self.random.choice(list(subschemas(document))))
        return document

    def change(self, schema):
        random = self.random
        keywords = [keyword for keyword in schema if keyword not in ("$schema", "definitions")]
        chance = random.random()
        if not keywords or chance < 0.2:
            schema.update(self.keyword(1))
        elif chance < 0.3:
            inner = {keyword: schema.pop(keyword) for keyword in keywords}
            schema[random.choice(["anyOf", "oneOf", "allOf"])] = [inner, random.choice([{"type": "null"}, self.schema(1)])]
        elif chance < 0.45:
            del schema[random.choice(keywords)]
        else:
            self.change_keyword(schema, random.choice(keywords))

    def change_keyword(self, schema, keyword):
        random = self.random
        value = schema[keyword]
        if keyword == "type":
            names = value if isinstance(value, list) else [value]
            schema[keyword] = "number" if value == "integer" else sorted({*names, random.choice(TYPES)})
        elif keyword in ("enum", "required"):
            added = random.choice(SCALARS if keyword == "enum" else NAMES)
            schema[keyword] = value if added in value else [*value, added]
        elif keyword == "multipleOf":
            schema[keyword] = value * 2
        elif keyword.startswith(("min", "max", "exclusive")):
            schema[keyword] = value + 1
        elif keyword in ("properties", "patternProperties"):
            value[random.choice(NAMES if keyword == "properties" else PATTERNS)] = self.member(1)
        elif keyword in ("anyOf", "oneOf") and random.random() < 0.2:
            schema["oneOf" if keyword == "anyOf" else "anyOf"] = schema.pop(keyword)
        elif keyword in LISTS and isinstance(value, list):
            value.insert(random.randint(0, len(value)), random.choice([self.schema(1), self.tagged("c", 1)]))
        elif keyword in ONE:
            schema[keyword] = self.schema(1)
        else:
            del schema[keyword]
