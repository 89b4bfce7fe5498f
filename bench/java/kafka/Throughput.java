import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;

/** The workload "batches" for Kafka. It measures what src/loads/native-load.ts measures. */
final class Throughput {
  private record Interval(double messages, double perSecond) {}

  static Map<String, Double> run(Arguments arguments) throws Exception {
    Topic topic = new Topic(arguments);
    AtomicBoolean running = new AtomicBoolean(true);
    Thread sender = new Thread(() -> send(topic, arguments, running));
    sender.start();
    measure(topic, arguments.integer("warmUpSeconds"));
    Interval warm = measure(topic, arguments.integer("seconds"));
    running.set(false);
    sender.join();
    topic.drain();
    topic.assertReplicas(arguments);
    return Map.of("operations", warm.messages, "perSecond", warm.perSecond);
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
        topic.send(bodies[next]);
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
