import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.util.RawValue;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;

/** Generates the JSON of one schema and of its imports, and mutants of it. Most of them are valid. */
final class Schemas {
    private static final JsonNodeFactory JSON = JsonNodeFactory.instance;
    private static final String[] PRIMITIVES = {"null", "boolean", "int", "long", "float", "double", "bytes", "string"};
    private static final String[] LOGICAL = {
        "int date", "int time-millis", "long time-micros", "long timestamp-millis", "long timestamp-micros", "long timestamp-nanos",
        "long local-timestamp-millis", "long local-timestamp-micros", "long local-timestamp-nanos", "string uuid", "bytes decimal",
        "bytes decimal", "bytes big-decimal", "long date", "string unknown",
    };
    /** JSON as a user may spell it. Java 17 and later versions print these doubles alike. */
    private static final String[] VALUES = {
        "null", "true", "0", "-0", "7", "-0.0", "1.50", "1e3", "1E7", "0.00012", "0.001", "1e400", "12345678.5", "3000000000",
        "\"\"", "\"A\"", "\"NaN\"", "\"-Infinity\"", "\" 2.5f\"", "\"\\u00ff\\/\\u001f\\b\"", "[]", "[1, \"\u00e9\"]", "{}",
        "{\"z\":1,\"a\":{\"y\":null},\"z\":2.0}",
    };
    private static final String[] JUNK = {
        "null", "1", "-1", "2.0", "\"\"", "\"a-b\"", "\"1a\"", "\"a..b\"", "\".T0\"", "\"int\"", "\"map\"", "\"IGNORE\"",
        "\"\u00fc\u4e16\"", "[]", "[\"x\",\"x\"]", "[[]]", "{}", "{\"type\":\"T0\"}", "NaN",
    };
    private final Random random;
    private final List<String> fullNames = new ArrayList<>();
    private final boolean reusesTypes;
    private int names;

    Schemas(Random random) {
        this.random = random;
        reusesTypes = random.nextBoolean();
    }

    private boolean oneIn(int count) {
        return random.nextInt(count) == 0;
    }

    private String pick(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    JsonNode root() {
        return oneIn(6) ? type("", 2) : record("", 3);
    }

    JsonNode imported() {
        return record("", 1);
    }

    private JsonNode type(String namespace, int depth) {
        return switch (random.nextInt(depth > 0 ? 16 : 9)) {
            case 0, 1, 2 -> JSON.textNode(pick(PRIMITIVES));
            case 3, 4 -> logical();
            case 5 -> enumeration(namespace);
            case 6 -> fixed(namespace);
            case 7, 8 -> reusesTypes ? reference(namespace) : decorate(JSON.objectNode().put("type", pick(PRIMITIVES)));
            case 9, 10 -> record(namespace, depth);
            case 11 -> decorate(JSON.objectNode().put("type", "array").set("items", type(namespace, depth - 1)));
            case 12 -> decorate(JSON.objectNode().put("type", "map").set("values", type(namespace, depth - 1)));
            default -> union(namespace, depth);
        };
    }

    private JsonNode logical() {
        String[] words = pick(LOGICAL).split(" ");
        ObjectNode type = JSON.objectNode().put("type", words[0]).put("logicalType", words[1]);
        return decorate(words[1].equals("decimal") ? type.put("precision", 1 + random.nextInt(60)).put("scale", random.nextInt(6)) : type);
    }

    private JsonNode reference(String namespace) {
        if (fullNames.isEmpty() || oneIn(25)) {
            // A later type may get this name.
            return JSON.textNode(oneIn(2) ? "T" + names : "int");
        }
        String name = fullNames.get(random.nextInt(fullNames.size()));
        boolean isLocal = name.startsWith(namespace + ".T");
        return JSON.textNode(isLocal && oneIn(2) ? name.substring(namespace.length() + 1) : name);
    }

    private JsonNode union(String namespace, int depth) {
        ArrayNode union = JSON.arrayNode();
        Set<String> kinds = new HashSet<>();
        for (int count = oneIn(30) ? 0 : 2 + random.nextInt(2); count > 0; count--) {
            JsonNode branch = union.isEmpty() && oneIn(2) ? JSON.textNode("null") : type(namespace, depth - 1);
            for (JsonNode each : branch.isArray() ? branch : List.of(branch)) {
                if (kinds.add(each.has("name") ? each.get("name").asText() : each.path("type").asText(each.asText()))) {
                    union.add(each);
                }
            }
        }
        return union;
    }

    private ObjectNode named(String kind, String enclosing) {
        String name = oneIn(40) ? pick("map", "union", "\u00c4\u0663") : "T" + names++;
        String namespace = oneIn(3) ? pick("a", "a.b", "c", "") : enclosing;
        String fullName = namespace.isEmpty() ? name : namespace + "." + name;
        ObjectNode type = JSON.objectNode().put("type", kind).put("name", name);
        if (!namespace.isEmpty() && oneIn(4)) {
            type.put("name", fullName);
        } else if (!namespace.equals(enclosing) || oneIn(8)) {
            type.put("namespace", namespace);
        }
        if (oneIn(8)) {
            type.putArray("aliases").add(pick("Old", "a.Old", "x.y.Old", ".Older")).add(pick("Old", "T0", "c.T1"));
        }
        fullNames.add(fullName);
        return type;
    }

    private JsonNode enumeration(String namespace) {
        ObjectNode type = named("enum", namespace);
        ArrayNode symbols = type.putArray("symbols");
        List.of("A", "B", "C").subList(0, oneIn(20) ? 0 : 1 + random.nextInt(3)).forEach(symbols::add);
        return decorate(oneIn(3) && !symbols.isEmpty() ? type.put("default", "A") : type);
    }

    private JsonNode fixed(String namespace) {
        ObjectNode type = named("fixed", namespace);
        return decorate(switch (random.nextInt(5)) {
            case 0 -> type.put("size", 16).put("logicalType", "uuid");
            case 1 -> type.put("size", 12).put("logicalType", "duration");
            case 2 -> type.put("size", 1 + random.nextInt(20)).put("logicalType", "decimal").put("precision", 9).put("scale", 2);
            default -> type.put("size", random.nextInt(4));
        });
    }

    private JsonNode record(String enclosing, int depth) {
        ObjectNode type = named(oneIn(15) ? "error" : "record", enclosing);
        String fullName = fullNames.get(fullNames.size() - 1);
        String namespace = fullName.substring(0, Math.max(0, fullName.lastIndexOf('.')));
        ArrayNode fields = type.putArray("fields");
        for (int count = oneIn(20) ? 0 : 1 + random.nextInt(3); count > 0; count--) {
            fields.add(field("f" + fields.size(), type(namespace, depth - 1)));
        }
        return decorate(type);
    }

    private JsonNode field(String name, JsonNode type) {
        ObjectNode field = JSON.objectNode().put("name", name).set("type", type);
        if (oneIn(3)) {
            field.putRawValue("default", new RawValue(oneIn(20) ? "123456789012345678901234567890" : pick(VALUES)));
        }
        if (oneIn(12)) {
            field.put("order", pick("ascending", "Descending", "ignore"));
        }
        if (oneIn(12)) {
            field.putArray("aliases").add("old").add(pick("old", "a-b", "f1"));
        }
        return decorate(field);
    }

    /** Sometimes adds a doc and properties, and shuffles the members. */
    private JsonNode decorate(ObjectNode object) {
        if (oneIn(10)) {
            object.put("doc", pick("", "a \"b\"\n\\", "\u00e9\u2028\u007f\ud83d\ude00", "/* c */"));
        }
        while (oneIn(8)) {
            object.putRawValue(pick("p", "b", "x.y", "size", "\t"), new RawValue(pick(VALUES)));
        }
        if (oneIn(4)) {
            List<String> keys = keys(object);
            Collections.shuffle(keys, random);
            keys.forEach(key -> object.set(key, object.remove(key)));
        }
        return object;
    }

    private static List<String> keys(JsonNode object) {
        List<String> keys = new ArrayList<>();
        object.fieldNames().forEachRemaining(keys::add);
        return keys;
    }

    /** The text of a schema with one change: a step of evolution, a wrong member, or a wrong character. */
    String mutant(JsonNode schema) {
        JsonNode copy = schema.deepCopy();
        List<ObjectNode> objects = new ArrayList<>();
        collect(copy, objects);
        if (objects.isEmpty()) {
            return type("", 1).toString();
        }
        ObjectNode object = objects.get(random.nextInt(objects.size()));
        switch (random.nextInt(14)) {
            case 0 -> {
                return mistype(copy.toString());
            }
            case 1 -> object.remove(pick(keys(object).toArray(String[]::new)));
            case 2 -> object.putRawValue(pick(keys(object).toArray(String[]::new)), new RawValue(pick(JUNK)));
            case 3 -> object.putRawValue(pick("name", "namespace", "aliases", "order", "default"), new RawValue(pick(JUNK)));
            case 4 -> rename(object);
            default -> evolve(object);
        }
        return copy.toString();
    }

    private static void collect(JsonNode node, List<ObjectNode> objects) {
        if (node.has("type")) {
            objects.add((ObjectNode) node);
        }
        node.forEach(part -> collect(part, objects));
    }

    private String mistype(String text) {
        int at = text.offsetByCodePoints(0, random.nextInt(text.codePointCount(0, text.length())));
        return switch (random.nextInt(4)) {
            case 0 -> text.substring(0, at) + text.substring(text.offsetByCodePoints(at, 1));
            case 1 -> text.substring(0, at) + pick(",", ":", "}", "]", "\"", "\\", "/", " ", "\n") + text.substring(at);
            case 2 -> pick("// c\n", "/**/", " ") + text.replaceFirst(",\"", pick(",/* * / */\"", "// c\r,\"", "/*,\""));
            default -> text + pick("\n", "\u0001", " // c", "}", " 1");
        };
    }

    private void rename(ObjectNode object) {
        if (!object.has("name") || oneIn(4)) {
            object.put("namespace", pick("a", "d", ""));
            return;
        }
        if (!oneIn(3)) {
            object.putArray("aliases").add(pick("", "", "a.", ".") + object.get("name").asText());
        }
        object.put("name", pick("renamed", "renamed", "d.Renamed"));
    }

    private void evolve(ObjectNode object) {
        if (object.get("fields") instanceof ArrayNode fields) {
            if (oneIn(3) && !fields.isEmpty()) {
                fields.remove(random.nextInt(fields.size()));
            } else {
                // The copy of a type defines its name again.
                boolean copies = oneIn(4) && !fields.isEmpty();
                JsonNode type = copies ? fields.get(0).get("type").deepCopy() : type("", 0);
                fields.insert(random.nextInt(fields.size() + 1), field("added", type));
            }
        } else if (object.get("symbols") instanceof ArrayNode symbols) {
            symbols.add(pick("D", "D", "A"));
        } else if (object.path("size").isInt()) {
            object.put("size", object.get("size").asInt() + 1);
        } else if (object.has("name") || object.has("items") || object.has("values")) {
            String key = object.has("name") ? "type" : object.has("items") ? "items" : "values";
            object.set(key, changed(object.get(key)));
        } else {
            object.put("type", pick(PRIMITIVES));
        }
    }

    private JsonNode changed(JsonNode type) {
        if (type instanceof ArrayNode union && !union.isEmpty()) {
            return switch (random.nextInt(3)) {
                case 0 -> union.add(pick(PRIMITIVES));
                case 1 -> union.get(random.nextInt(union.size()));
                default -> union.add(union.remove(0));
            };
        }
        return switch (random.nextInt(4)) {
            case 0 -> JSON.arrayNode().add(pick(PRIMITIVES)).add(type);
            case 1 -> type("", 1);
            default -> JSON.textNode(pick(PRIMITIVES));
        };
    }
}
