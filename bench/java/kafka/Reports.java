import java.util.Map;
import java.util.stream.Collectors;

/** Writes the {@code Report} messages of src/load-protocol.ts to standard output, as one line of JSON each. */
final class Reports {
  static void begin() {
    System.out.println("{\"kind\":\"begin\"}");
  }

  static void end() {
    System.out.println("{\"kind\":\"end\"}");
  }

  static void done(Map<String, Double> measurements) {
    String members = measurements.entrySet().stream()
        .map(entry -> "\"" + entry.getKey() + "\":" + entry.getValue())
        .collect(Collectors.joining(","));
    System.out.println("{\"kind\":\"done\",\"measurements\":{" + members + "}}");
  }
}
