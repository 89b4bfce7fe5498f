import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;

/** The workload "batches" (W1) for Kafka. It measures what src/workloads/throughput.ts measures. */
final class Throughput {
  private static final int EARLY_FROM_SECONDS = 3;
  private static final int EARLY_UNTIL_SECONDS = 8;

  private record Interval(double messages, double perSecond) {}

  static Map<String, Double> run(Arguments arguments) throws Exception {
    Topic topic = new Topic(arguments, body -> {});
    AtomicBoolean running = new AtomicBoolean(true);
    Thread sender = new Thread(() -> send(topic, arguments, running));
    sender.start();
    int warmUpSeconds = arguments.integer("warmUpSeconds");
    Interval early = null;
    if (warmUpSeconds >= EARLY_UNTIL_SECONDS) {
      measure(topic, EARLY_FROM_SECONDS);
      early = measure(topic, EARLY_UNTIL_SECONDS - EARLY_FROM_SECONDS);
      warmUpSeconds -= EARLY_UNTIL_SECONDS;
    }
    measure(topic, warmUpSeconds);
    Reports.begin();
    Interval warm = measure(topic, arguments.integer("seconds"));
    Reports.end();
    running.set(false);
    sender.join();
    topic.drain();
    Map<String, Double> measurements = new HashMap<>(Map.of("messages", warm.messages, "perSecond", warm.perSecond));
    if (early != null && warm.messages > 0) measurements.put("earlyRateRatio", early.perSecond / warm.perSecond);
    return measurements;
  }

  private static void send(Topic topic, Arguments arguments, AtomicBoolean running) {
    int batch = arguments.integer("batch");
    int window = arguments.integer("window");
    byte[][] bodies = new byte[4_096][arguments.integer("bodyBytes")];
    Random random = new Random();
    for (byte[] body : bodies) random.nextBytes(body);
    int next = 0;
    while (running.get()) {
      if (topic.unacknowledged() > window) {
        LockSupport.parkNanos(1_000_000);
        continue;
      }
      for (int i = 0; i < batch; i++) {
        topic.send(bodies[next], () -> {});
        next = (next + 1) % bodies.length;
      }
    }
  }

  private static Interval measure(Topic topic, int seconds) throws InterruptedException {
    long before = topic.acknowledged();
    long start = System.nanoTime();
    Thread.sleep(seconds * 1_000L);
    double messages = topic.acknowledged() - before;
    return new Interval(messages, messages * 1e9 / (System.nanoTime() - start));
  }
}
