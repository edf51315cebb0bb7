import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import org.apache.avro.Conversions;
import org.apache.avro.LogicalType;
import org.apache.avro.LogicalTypes;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericData;

/** Generates a value of a schema, together with the JSON in which Ottla must show it. */
final class Values {
    private static final JsonNodeFactory JSON = JsonNodeFactory.instance;
    private static final int MAX_PARTS = 150;
    private final Random random;
    private int parts;
    /** Whether the bytes of a decimal are all printable. Ottla does not take such a string as bytes. */
    boolean hasPrintableDecimal;

    record Sample(Object datum, JsonNode shown) {}

    /** The schema has no value, or this one has grown too large. */
    static final class NoValue extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    Values(Random random) {
        this.random = random;
    }

    Sample generate(Schema schema) {
        if (++parts > MAX_PARTS) {
            throw new NoValue();
        }
        String logical = schema.getLogicalType() == null ? "" : schema.getLogicalType().getName();
        return switch (schema.getType()) {
            case NULL -> new Sample(null, JSON.nullNode());
            case BOOLEAN -> random.nextBoolean() ? new Sample(true, JSON.booleanNode(true)) : new Sample(false, JSON.booleanNode(false));
            case INT, LONG -> integer(schema.getType() == Schema.Type.INT, logical);
            case FLOAT, DOUBLE -> real(schema.getType() == Schema.Type.FLOAT);
            case STRING -> {
                String text = pick(List.of("", "A", "text", "\u00e9\n\ud83d\ude00", "12"));
                yield new Sample(text, JSON.textNode(text));
            }
            case ENUM -> {
                String symbol = pick(schema.getEnumSymbols());
                yield new Sample(new GenericData.EnumSymbol(schema, symbol), JSON.textNode(symbol));
            }
            case BYTES, FIXED -> logical.endsWith("decimal") ? decimal(schema) : bytes(schema, logical);
            case UNION -> generate(pick(schema.getTypes()));
            case ARRAY -> array(schema);
            case MAP -> map(schema);
            case RECORD -> record(schema);
        };
    }

    private <T> T pick(List<T> choices) {
        if (choices.isEmpty()) {
            throw new NoValue();
        }
        return choices.get(random.nextInt(choices.size()));
    }

    private Sample integer(boolean isInt, String logical) {
        long number = isInt ? random.nextInt() >> random.nextInt(32) : random.nextLong() >> random.nextInt(64);
        String time = time(number, logical);
        return new Sample(isInt ? (Object) (int) number : (Object) number, time == null ? JSON.numberNode(number) : JSON.textNode(time));
    }

    /** Null if RFC 3339 has no form for the number. */
    private static String time(long number, String logical) {
        if (logical.isEmpty()) {
            return null;
        }
        int digits = logical.endsWith("millis") ? 3 : logical.endsWith("micros") ? 6 : 9;
        ChronoUnit unit = logical.equals("date") ? ChronoUnit.DAYS : ChronoUnit.values()[3 - digits / 3];
        LocalDateTime time = LocalDate.EPOCH.atStartOfDay().plus(number, unit);
        String clock = "HH:mm:ss." + "S".repeat(digits);
        if (logical.startsWith("time-")) {
            return time.toLocalDate().equals(LocalDate.EPOCH) ? time.format(DateTimeFormatter.ofPattern(clock)) : null;
        }
        String pattern = "uuuu-MM-dd" + (logical.equals("date") ? "" : "'T'" + clock) + (logical.startsWith("timestamp") ? "'Z'" : "");
        return time.getYear() < 0 || time.getYear() > 9999 ? null : time.format(DateTimeFormatter.ofPattern(pattern));
    }

    private Sample real(boolean isFloat) {
        String text = pick(List.of("0.0", "-0.0", "0.1", "-273.15", "3.0", "1.0E-30", "3.4028235E38", "NaN", "Infinity", "-Infinity"));
        double number = Double.parseDouble(text);
        JsonNode shown = Double.isFinite(number) ? JSON.numberNode(number) : JSON.textNode(text);
        return new Sample(isFloat ? (Object) Float.valueOf(text) : (Object) number, shown);
    }

    private Sample decimal(Schema schema) {
        LogicalType logical = schema.getLogicalType();
        int precision = logical instanceof LogicalTypes.Decimal type ? type.getPrecision() : 50;
        int scale = logical instanceof LogicalTypes.Decimal type ? type.getScale() : random.nextInt(20);
        BigInteger unscaled = new BigInteger(1 + random.nextInt(4 * precision), random).mod(BigInteger.TEN.pow(precision));
        BigDecimal number = new BigDecimal(random.nextBoolean() ? unscaled : unscaled.negate(), scale);
        byte[] bytes;
        if (schema.getType() == Schema.Type.FIXED) {
            bytes = new Conversions.DecimalConversion().toFixed(number, schema, logical).bytes();
        } else if (logical instanceof LogicalTypes.Decimal) {
            bytes = new Conversions.DecimalConversion().toBytes(number, schema, logical).array();
        } else {
            bytes = new Conversions.BigDecimalConversion().toBytes(number, schema, logical).array();
        }
        hasPrintableDecimal |= new String(bytes, StandardCharsets.ISO_8859_1).matches("[ -~]*");
        return new Sample(wrap(schema, bytes), JSON.textNode(number.toPlainString()));
    }

    private Sample bytes(Schema schema, String logical) {
        byte[] bytes = new byte[schema.getType() == Schema.Type.FIXED ? schema.getFixedSize() : random.nextInt(4)];
        random.nextBytes(bytes);
        ByteBuffer buffer = ByteBuffer.wrap(bytes);
        JsonNode shown = JSON.textNode(new String(bytes, StandardCharsets.ISO_8859_1));
        if (logical.equals("uuid")) {
            shown = JSON.textNode(new UUID(buffer.getLong(), buffer.getLong()).toString());
        } else if (logical.equals("duration")) {
            ObjectNode duration = JSON.objectNode();
            for (String part : List.of("months", "days", "milliseconds")) {
                duration.put(part, Integer.toUnsignedLong(buffer.order(ByteOrder.LITTLE_ENDIAN).getInt()));
            }
            shown = duration;
        }
        return new Sample(wrap(schema, bytes), shown);
    }

    private static Object wrap(Schema schema, byte[] bytes) {
        return schema.getType() == Schema.Type.FIXED ? new GenericData.Fixed(schema, bytes) : ByteBuffer.wrap(bytes);
    }

    private Sample array(Schema schema) {
        List<Object> items = new ArrayList<>();
        ArrayNode shown = JSON.arrayNode();
        for (int count = random.nextInt(3); count > 0; count--) {
            Sample item = generate(schema.getElementType());
            items.add(item.datum());
            shown.add(item.shown());
        }
        return new Sample(items, shown);
    }

    private Sample map(Schema schema) {
        Map<String, Object> entries = new LinkedHashMap<>();
        ObjectNode shown = JSON.objectNode();
        for (String key : List.of("k", "").subList(0, random.nextInt(3))) {
            Sample value = generate(schema.getValueType());
            entries.put(key, value.datum());
            shown.set(key, value.shown());
        }
        return new Sample(entries, shown);
    }

    private Sample record(Schema schema) {
        GenericData.Record record = new GenericData.Record(schema);
        ObjectNode shown = JSON.objectNode();
        for (Schema.Field field : schema.getFields()) {
            Sample value = generate(field.schema());
            record.put(field.pos(), value.datum());
            shown.set(field.name(), value.shown());
        }
        return new Sample(record, shown);
    }
}
