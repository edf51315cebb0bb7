package ottla;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ServerSocket;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;

/** A broker in memory for Testcontainers, from the image of the repository's Dockerfile. */
public final class OttlaContainer extends GenericContainer<OttlaContainer> {
    private static final int REGISTRY_PORT = 8081;

    /** The broker must know its outside address when it starts, so the port is chosen here and not by Docker. */
    private final int port;

    public OttlaContainer(String image) {
        super(image);
        try (var socket = new ServerSocket(0)) {
            port = socket.getLocalPort();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        addFixedExposedPort(port, 9092);
        addExposedPort(REGISTRY_PORT);
        waitingFor(Wait.forLogMessage("Ottla serves on .*", 1));
    }

    @Override
    protected void configure() {
        withCommand("serve", "--memory", "--advertise", bootstrap());
    }

    /** The value of {@code bootstrap.servers}. */
    public String bootstrap() {
        return getHost() + ":" + port;
    }

    /** The value of {@code schema.registry.url}. */
    public String registryUrl() {
        return "http://" + getHost() + ":" + getMappedPort(REGISTRY_PORT);
    }
}
