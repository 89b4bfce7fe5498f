import java.util.Map;

/**
 * The entry point of Kafka's load process, which is the counterpart of src/load.ts. It runs one workload with Kafka's
 * Java clients and reports to its parent on standard output.
 */
public final class Load {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> exitOnError(error));
    Arguments arguments = new Arguments(args);
    Map<String, Double> measurements =
        switch (arguments.text("kind")) {
          case "throughput" -> Throughput.run(arguments);
          case "latency" -> Latency.run(arguments);
          default -> throw new IllegalArgumentException("unsupported workload: " + arguments.text("kind"));
        };
    Reports.done(measurements);
    System.exit(0);
  }

  /** Fails the trial unless {@code error} is null, which is how Kafka's callbacks report success. */
  static void exitOnError(Throwable error) {
    if (error == null) return;
    error.printStackTrace();
    System.exit(1);
  }
}
