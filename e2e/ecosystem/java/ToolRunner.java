import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command line tools in one JVM, which saves seconds for each call. Argument: the port to listen on.
 * A connection sends one line: the main class and its arguments, separated by tabs. The remaining bytes are the tool's
 * input. The response is a line with the exit code, followed by the tool's output.
 */
public class ToolRunner {
    private static final ByteArrayOutputStream OUTPUT = new ByteArrayOutputStream();

    public static void main(String[] arguments) throws Exception {
        Exit.setShutdownHookAdder((name, hook) -> {});
        var server = new ServerSocket(Integer.parseInt(arguments[0]), 0, InetAddress.getLoopbackAddress());
        while (true) {
            try (var connection = server.accept()) {
                String[] request = new String(connection.getInputStream().readAllBytes()).split("\n", 2);
                if (request.length == 2) {
                    System.setIn(new ByteArrayInputStream(request[1].getBytes()));
                    connection.getOutputStream().write(call(request[0].split("\t")).getBytes());
                }
            }
        }
    }

    private static String call(String[] words) {
        OUTPUT.reset();
        System.setOut(new PrintStream(OUTPUT, true));
        System.setErr(new PrintStream(OUTPUT, true));
        // Only the first exit counts: some tools catch the error that replaces it, print it, and exit again.
        var response = new CompletableFuture<String>();
        Exit.setExitProcedure((code, message) -> {
            response.complete(code + "\n" + OUTPUT);
            throw new Error("exit");
        });
        try {
            Object toolArguments = Arrays.copyOfRange(words, 1, words.length);
            Class.forName(words[0]).getMethod("main", String[].class).invoke(null, toolArguments);
            response.complete("0\n" + OUTPUT);
        } catch (InvocationTargetException error) {
            response.complete("1\n" + OUTPUT + error.getCause());
        } catch (ReflectiveOperationException error) {
            response.complete("127\n" + error);
        }
        return response.join();
    }
}
