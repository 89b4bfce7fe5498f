import java.util.Map;
import java.util.stream.Collectors;

/**
 * The entry point of Kafka's load process, which is the counterpart of src/load.ts. It runs the workload "batches"
 * with Kafka's Java clients and prints its measurements as one line of JSON.
 */
public final class Load {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> exitOnError(error));
    Map<String, Double> measurements = Throughput.run(new Arguments(args));
    System.out.println(measurements.entrySet().stream()
        .map(entry -> "\"" + entry.getKey() + "\":" + entry.getValue())
        .collect(Collectors.joining(",", "{", "}")));
    System.exit(0);
  }

  /** Fails the trial unless {@code error} is null, which is how Kafka's callbacks report success. */
  static void exitOnError(Throwable error) {
    if (error == null) return;
    error.printStackTrace();
    System.exit(1);
  }
}
