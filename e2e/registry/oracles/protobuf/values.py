"""Generates values for a writer, and checks what a reader makes of them."""

from google.protobuf.descriptor import FieldDescriptor as Type

SIGNED = {Type.CPPTYPE_INT32: 31, Type.CPPTYPE_INT64: 63}
UNSIGNED = {Type.CPPTYPE_UINT32: 32, Type.CPPTYPE_UINT64: 64}


def is_map(field):
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def scalar(rng, field, is_wide):
    """The rules allow changes that cut numbers. So only 0, 1 and ASCII must survive every compatible change."""
    if field.type in (Type.TYPE_STRING, Type.TYPE_BYTES):
        text = rng.choice(["", "a", "text", *(["é\n\0😀"] if is_wide else [])])
        return text if field.type == Type.TYPE_STRING else text.encode()
    if field.type == Type.TYPE_BOOL:
        return rng.random() < 0.8
    if field.type in (Type.TYPE_FLOAT, Type.TYPE_DOUBLE):
        return rng.choice([0.0, 1.5, 0.1, -1e30, float("inf")])
    if is_wide and field.cpp_type in SIGNED:
        limit = 2 ** SIGNED[field.cpp_type]
        return rng.choice([-limit, limit - 1, -1, rng.randrange(-limit, limit)])
    if is_wide and field.cpp_type in UNSIGNED:
        limit = 2 ** UNSIGNED[field.cpp_type]
        return rng.choice([limit - 1, 0, rng.randrange(limit)])
    return rng.choice([0, 1, 1, 1])


def fill(rng, message, is_wide, depth=0):
    message.SetInParent()
    fields = list(message.DESCRIPTOR.fields)
    rng.shuffle(fields)
    for field in fields:
        if not field.is_required and (rng.random() < 0.25 or (field.message_type and depth >= 2)):
            continue
        for _ in range(rng.randint(1, 2) if field.is_repeated else 1):
            add(rng, message, field, is_wide, depth)
    return message


def add(rng, message, field, is_wide, depth):
    target = getattr(message, field.name)
    if is_map(field):
        key, value = field.message_type.fields
        if value.message_type:
            fill(rng, target[scalar(rng, key, is_wide)], is_wide, depth + 1)
        else:
            target[scalar(rng, key, is_wide)] = scalar(rng, value, is_wide)
    elif field.message_type:
        fill(rng, target.add() if field.is_repeated else target, is_wide, depth + 1)
    elif field.is_repeated:
        target.append(scalar(rng, field, is_wide))
    else:
        setattr(message, field.name, scalar(rng, field, is_wide))


def plain(value):
    return value.encode() if isinstance(value, str) else value


def same(written, read):
    if hasattr(written, "DESCRIPTOR") and hasattr(read, "DESCRIPTOR"):
        return preserves(written, read)
    return plain(written) == plain(read)


def preserves(written, read):
    """Whether the reader has the value of each field whose number it knows."""
    for field, value in written.ListFields():
        counterpart = read.DESCRIPTOR.fields_by_number.get(field.number)
        if counterpart is None:
            continue
        found = getattr(read, counterpart.name)
        if is_map(field) != is_map(counterpart):
            return False
        if is_map(field):
            entries = {plain(key): found[key] for key in found}
            is_kept = all(plain(key) in entries and same(value[key], entries[plain(key)]) for key in value)
        else:
            values = list(value) if field.is_repeated else [value]
            if counterpart.is_repeated:
                is_kept = len(values) == len(found) and all(map(same, values, found, strict=True))
            elif counterpart.has_presence and not read.HasField(counterpart.name):
                is_kept = False
            else:
                # A reader of one value keeps the last, and merges messages.
                is_kept = bool(field.message_type and len(values) > 1) or same(values[-1], found)
        if not is_kept:
            return False
    return True
