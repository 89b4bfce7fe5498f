import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The entry point of Kafka's load process, which is the counterpart of src/load.ts. It runs the workload "batches"
 * with Kafka's Java clients. Each line of its input is the duration of a sample in milliseconds. It prints one line of
 * JSON when it is ready, and one with the measurements of each sample.
 */
public final class Load {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> exitOnError(error));
    Throughput throughput = new Throughput(new Arguments(args));
    respond(Map.of());
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      respond(throughput.sample(Long.parseLong(line)));
    }
    System.exit(0);
  }

  /** Fails the sample unless {@code error} is null, which is how Kafka's callbacks report success. */
  static void exitOnError(Throwable error) {
    if (error == null) return;
    error.printStackTrace();
    System.exit(1);
  }

  private static void respond(Map<String, Double> measurements) {
    System.out.println(measurements.entrySet().stream()
        .map(entry -> "\"" + entry.getKey() + "\":" + entry.getValue())
        .collect(Collectors.joining(",", "{", "}")));
  }
}
