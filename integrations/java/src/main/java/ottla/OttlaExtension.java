package ottla;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A broker in memory on a free port, for {@code @RegisterExtension}. In an instance field each test has its own broker;
 * in a static field the class shares one. The program is {@code OTTLA_BINARY}, or {@code ottla} on the PATH.
 */
public final class OttlaExtension implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback {
    private static final String READY = "Ottla serves on ";
    private static final String CONSOLE = ", pages at ";
    private static final String REGISTRY = ", registry at ";

    private final List<String> command = new ArrayList<>(List.of(
        System.getenv().getOrDefault("OTTLA_BINARY", "ottla"), "serve", "--memory", "--listen=127.0.0.1:0", "--http=127.0.0.1:0",
        "--log=warn", "--registry=127.0.0.1:0"));
    /** The test or class that started the broker, and that stops it. */
    private ExtensionContext owner;
    private Process process;
    private String bootstrap;
    private String consoleUrl;
    private String registryUrl;

    /** Sets one of Kafka's broker keys. */
    public OttlaExtension set(String key, Object value) {
        command.add("--set=" + key + "=" + value);
        return this;
    }

    /** The value of {@code bootstrap.servers}. */
    public String bootstrap() {
        checkRunning();
        return bootstrap;
    }

    /** The value of {@code schema.registry.url}. */
    public String registryUrl() {
        checkRunning();
        return registryUrl;
    }

    /** Fails if a client has made a mistake that keeps it from processing each record exactly once. */
    public void assertNoWarnings() throws IOException, InterruptedException {
        runDoctor(false);
    }

    /** The strict form of {@link #assertNoWarnings}, which also fails for notes. */
    public void assertNoFindings() throws IOException, InterruptedException {
        runDoctor(true);
    }

    private void runDoctor(boolean strict) throws IOException, InterruptedException {
        checkRunning();
        var words = new ArrayList<>(List.of(command.get(0), "doctor", "--http=" + consoleUrl));
        if (strict) {
            words.add("--strict");
        }
        Process doctor = isolated(words).redirectErrorStream(true).start();
        String output = new String(doctor.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        int status = doctor.waitFor();
        if (status == 1) {
            throw new AssertionError("the application may not be exactly-once:\n\n" + output);
        }
        if (status != 0) {
            throw new IOException(output.strip());
        }
    }

    private static ProcessBuilder isolated(List<String> words) {
        var builder = new ProcessBuilder(words);
        // Such variables configure the application under test, or another broker.
        builder.environment().keySet().removeIf(name -> name.startsWith("KAFKA_") || name.startsWith("OTTLA_"));
        return builder;
    }

    private void checkRunning() {
        if (owner == null) {
            throw new IllegalStateException("the broker does not run: annotate the field with @RegisterExtension");
        }
    }

    @Override
    public void beforeEach(ExtensionContext context) throws IOException {
        if (owner != null) {
            return;
        }
        process = isolated(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        String line = process.inputReader().readLine();
        if (line == null || !line.startsWith(READY)) {
            process.destroyForcibly();
            throw new IOException("the broker did not start; it wrote the reason to standard error");
        }
        bootstrap = line.substring(READY.length(), line.indexOf(','));
        int console = line.indexOf(CONSOLE) + CONSOLE.length();
        consoleUrl = line.substring(console, line.indexOf(',', console));
        int url = line.indexOf(REGISTRY) + REGISTRY.length();
        registryUrl = line.substring(url, line.indexOf(',', url));
        owner = context;
    }

    @Override
    public void afterEach(ExtensionContext context) throws InterruptedException {
        if (context == owner) {
            owner = null;
            process.destroyForcibly().waitFor();
        }
    }

    @Override
    public void beforeAll(ExtensionContext context) throws IOException {
        beforeEach(context);
    }

    @Override
    public void afterAll(ExtensionContext context) throws InterruptedException {
        afterEach(context);
    }
}
