import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;

/**
 * Oracle SEED COUNT [FILE...]: prints what Java Avro says of the schemas in the files and of COUNT generated ones, one
 * line of JSON for each. crates/registry-formats/tests/avro/java.rs describes the lines.
 */
public final class Oracle {
    private static final ObjectMapper MAPPER = new ObjectMapper();
    private static final int MUTANTS = 6;

    private Oracle() {}

    private record Parsed(Schema schema, String printed) {}

    public static void main(String[] arguments) throws IOException {
        Random random = new Random(Long.parseLong(arguments[0]));
        List<JsonNode> lines = new ArrayList<>();
        for (int index = 2; index < arguments.length; index++) {
            lines.add(examine(MAPPER.readTree(new File(arguments[index])), List.of(), new Schemas(random), random));
        }
        for (int count = Integer.parseInt(arguments[1]); count > 0; count--) {
            Schemas schemas = new Schemas(random);
            List<String> imports = new ArrayList<>();
            while (random.nextInt(6) == 0) {
                imports.add(schemas.imported().toString());
            }
            // A registry has accepted each import.
            if (parse("\"int\"", imports, NameValidator.UTF_VALIDATOR) != null) {
                lines.add(examine(schemas.root(), imports, schemas, random));
            }
        }
        try (OutputStream out = new BufferedOutputStream(System.out)) {
            for (JsonNode line : lines) {
                out.write((line + "\n").getBytes(StandardCharsets.UTF_8));
            }
        }
    }

    /** Null if Java refuses the schema. It does so with exceptions of many types. */
    @SuppressWarnings("deprecation")
    private static Parsed parse(String text, List<String> imports, NameValidator names) {
        try {
            Schema.Parser parser = new Schema.Parser(names).setValidateDefaults(false);
            imports.forEach(parser::parse);
            List<Schema> referenced = new ArrayList<>(parser.getTypes().values());
            Schema schema = parser.parse(text);
            return new Parsed(schema, schema.toString(referenced, false));
        } catch (RuntimeException refusal) {
            return null;
        }
    }

    private static JsonNode examine(JsonNode tree, List<String> imports, Schemas schemas, Random random) throws IOException {
        String text = tree.toString();
        ObjectNode line = MAPPER.createObjectNode().put("text", text).set("imports", MAPPER.valueToTree(imports));
        Parsed base = parse(text, imports, NameValidator.UTF_VALIDATOR);
        if (base == null) {
            return line;
        }
        line.put("printed", base.printed());
        ArrayNode values = line.putArray("values");
        for (int count = 0; count < 2; count++) {
            addValue(values, base.schema(), new Values(random));
        }
        ArrayNode mutants = line.putArray("mutants");
        for (int count = 0; count < MUTANTS; count++) {
            String mutantText = schemas.mutant(tree);
            ObjectNode mutant = mutants.addObject().set("text", edit(text, mutantText));
            Parsed strict = parse(mutantText, imports, NameValidator.UTF_VALIDATOR);
            Parsed lenient = strict == null ? parse(mutantText, imports, NameValidator.NO_VALIDATION) : null;
            if (strict != null) {
                mutant.set("printed", edit(base.printed(), strict.printed()));
                mutant.set("backward", reasons(strict.schema(), base.schema()));
                mutant.set("forward", reasons(base.schema(), strict.schema()));
            } else if (lenient != null && !hasNullSymbol(lenient.printed())) {
                mutant.set("lenient", edit(base.printed(), lenient.printed()));
            }
        }
        return line;
    }

    /** Without validation of names, Java turns a symbol that is no string into null, which has no meaning. */
    private static boolean hasNullSymbol(String printed) {
        return printed.contains("\"symbols\":[null");
    }

    /** The characters to keep at the start and at the end of a text, and the text between them. */
    private static JsonNode edit(String from, String to) {
        int[] old = from.codePoints().toArray();
        int[] target = to.codePoints().toArray();
        int common = Math.min(old.length, target.length);
        int start = 0;
        while (start < common && old[start] == target[start]) {
            start++;
        }
        int end = 0;
        while (start + end < common && old[old.length - 1 - end] == target[target.length - 1 - end]) {
            end++;
        }
        return MAPPER.createArrayNode().add(start).add(end).add(new String(target, start, target.length - start - end));
    }

    /** Null if Java has no verdict, because aliases match several fields. */
    private static JsonNode reasons(Schema reader, Schema writer) {
        boolean hasExactPaths = usesEachNameOnce(reader, new HashSet<>()) && usesEachNameOnce(writer, new HashSet<>());
        ArrayNode reasons = MAPPER.createArrayNode();
        try {
            for (var reason : SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities()) {
                reasons.add(reason.getType() + (hasExactPaths ? " " + reason.getLocation() : ""));
            }
        } catch (AvroRuntimeException failure) {
            if (!failure.getMessage().contains("matches multiple fields")) {
                throw failure;
            }
            return null;
        }
        return reasons;
    }

    /** For a second use of a type, Java repeats the path of the first, which may be relative to a union. */
    private static boolean usesEachNameOnce(Schema schema, Set<String> names) {
        return switch (schema.getType()) {
            case RECORD -> names.add(schema.getFullName())
                && schema.getFields().stream().allMatch(field -> usesEachNameOnce(field.schema(), names));
            case ENUM, FIXED -> names.add(schema.getFullName());
            case ARRAY -> usesEachNameOnce(schema.getElementType(), names);
            case MAP -> usesEachNameOnce(schema.getValueType(), names);
            case UNION -> schema.getTypes().stream().allMatch(branch -> usesEachNameOnce(branch, names));
            default -> true;
        };
    }

    private static void addValue(ArrayNode values, Schema schema, Values generator) throws IOException {
        Values.Sample sample;
        try {
            sample = generator.generate(schema);
        } catch (Values.NoValue none) {
            return;
        }
        EncoderFactory encoders = EncoderFactory.get();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ObjectNode value = values.addObject().set("shown", sample.shown());
        byte[] binary = write(schema, sample.datum(), encoders.binaryEncoder(out, null), out);
        byte[] blocks = write(schema, sample.datum(), encoders.blockingBinaryEncoder(out, null), out);
        value.put("binary", HexFormat.of().formatHex(binary));
        if (blocks.length != binary.length) {
            value.put("blocks", HexFormat.of().formatHex(blocks));
        }
        byte[] json = generator.hasPrintableDecimal ? new byte[0] : json(schema, sample.datum());
        if (json.length > 0) {
            value.set("json", MAPPER.readTree(json));
        }
    }

    /** Empty where Java's encoder fails: for a schema without any data, and for a record that contains itself directly. */
    private static byte[] json(Schema schema, Object datum) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        try {
            return write(schema, datum, EncoderFactory.get().jsonEncoder(schema, out), out);
        } catch (StackOverflowError overflow) {
            return new byte[0];
        }
    }

    private static byte[] write(Schema schema, Object datum, Encoder encoder, ByteArrayOutputStream out) throws IOException {
        out.reset();
        new GenericDatumWriter<>(schema).write(datum, encoder);
        encoder.flush();
        return out.toByteArray();
    }
}
