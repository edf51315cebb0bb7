"""Python's jsonschema judges Ottla's verdicts on pairs of a generated schema and a changed copy, in both directions.

The check fails if a pair is called compatible and a value of the writer is invalid for the reader, if the two validators
disagree on a value, or if too few pairs of either verdict are confirmed by values.
"""

import argparse
import collections
import json
import random
import subprocess
import sys

import jsonschema
from schemas import DRAFTS, Schemas
from values import Values

VALIDATORS = {"7": jsonschema.Draft7Validator, "2020-12": jsonschema.Draft202012Validator}
VALUES_PER_SCHEMA = 40
# A "compatible" counts as confirmed by this many distinct values of the writer.
CONFIRMING_VALUES = 5
# The share of all verdicts that must be confirmed as compatible, and as incompatible.
LEAST_SHARE = 0.15


def generate(source, draft, count):
    """Yields cases, each with the validity of its values for the reader and for the writer."""
    schemas = Schemas(source, draft)
    for _ in range(count):
        old = schemas.document()
        while (new := schemas.mutate(old)) == old:
            pass
        values = [Values(source, schema).value([schema]) for schema in (old, new) for _ in range(VALUES_PER_SCHEMA)]
        values = list({json.dumps(value): value for value in values}.values())
        for_old, for_new = (list(map(VALIDATORS[draft](schema).is_valid, values)) for schema in (old, new))
        yield {"reader": new, "writer": old, "values": values, "readable": for_new, "writable": for_old}
        yield {"reader": old, "writer": new, "values": values, "readable": for_old, "writable": for_new}


def judge(case, answer):
    """The outcome of a case, and the value that shows a fault."""
    results = list(zip(case["values"], case["writable"], case["readable"], answer["valid"], strict=True))
    for value, writable, readable, valid in results:
        if readable != valid:
            return "FAULT: the validators disagree for the reader", value
        if writable and not readable and not answer["kinds"]:
            return "FAULT: called compatible", value
    if not answer["kinds"]:
        return "compatible, confirmed" if sum(case["writable"]) >= CONFIRMING_VALUES else "compatible, few values", None
    is_shown = any(writable and not readable for _, writable, readable, _ in results)
    return "incompatible, confirmed" if is_shown else "incompatible, no value found", None


def check(draft, arguments):
    cases = list(generate(random.Random(f"{arguments.seed} {draft}"), draft, arguments.pairs))
    lines = "".join(json.dumps(case) + "\n" for case in cases)
    answers = subprocess.run(arguments.command, input=lines, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
    outcomes = collections.Counter()
    for case, answer in zip(cases, answers, strict=True):
        outcome, value = judge(case, json.loads(answer))
        outcomes[outcome] += 1
        if outcome.startswith("FAULT") and outcomes[outcome] <= 5:
            print(outcome, json.dumps({"reader": case["reader"], "writer": case["writer"], "value": value}))
    for outcome in ("compatible, confirmed", "incompatible, confirmed"):
        if outcomes[outcome] < max(1, LEAST_SHARE * len(cases)):
            outcomes[f"FAULT: too few are {outcome}"] = 1
    for outcome, count in sorted(outcomes.items()):
        print(f"draft {draft}: {count:6} {outcome}")
    return not any(outcome.startswith("FAULT") for outcome in outcomes)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", required=True)
    parser.add_argument("--pairs", type=int, required=True, help="for each draft")
    parser.add_argument("command", nargs="+", help="runs the example json_verdicts of ottla-registry-formats")
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", flush=True)
    results = [check(draft, arguments) for draft in DRAFTS]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
