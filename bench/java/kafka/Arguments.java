import java.util.HashMap;
import java.util.Map;

/** The load process's arguments. Each has the form name=value, and src/systems/kafka-config.ts chooses them. */
final class Arguments {
  private final Map<String, String> values = new HashMap<>();

  Arguments(String[] args) {
    for (String arg : args) {
      String[] pair = arg.split("=", 2);
      values.put(pair[0], pair[1]);
    }
  }

  String text(String name) {
    String value = values.get(name);
    if (value == null) throw new IllegalArgumentException("missing argument: " + name);
    return value;
  }

  int integer(String name) {
    return Integer.parseInt(text(name));
  }

  /** Returns the configuration of one kind of client: the arguments that start with "client." or with its name. */
  Map<String, Object> clientConfig(String kind) {
    Map<String, Object> config = new HashMap<>();
    values.forEach((name, value) -> {
      String[] parts = name.split("\\.", 2);
      if (parts.length == 2 && (parts[0].equals("client") || parts[0].equals(kind))) config.put(parts[1], value);
    });
    return config;
  }
}
