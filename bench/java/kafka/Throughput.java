import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;

/** The workload "batches" for Kafka. It measures what src/loads/native-load.ts measures. */
final class Throughput {
  private final Topic topic;
  private final int batch;
  private final int window;
  private final byte[][] bodies;
  private int nextBody;

  Throughput(Arguments arguments) throws Exception {
    topic = new Topic(arguments);
    batch = arguments.integer("batch");
    window = arguments.integer("window");
    bodies = new byte[4_096][arguments.integer("bodyBytes")];
    Random random = new Random();
    for (byte[] body : bodies) random.nextBytes(body);
  }

  /** Sends for {@code ms} milliseconds. The rate includes the time until the last message is acknowledged. */
  Map<String, Double> sample(long ms) throws Exception {
    topic.resumeConsumers();
    long before = topic.acknowledged();
    long start = System.nanoTime();
    while (System.nanoTime() - start < ms * 1_000_000) {
      if (topic.unacknowledged() > window) LockSupport.parkNanos(1_000_000);
      else sendBatch();
    }
    topic.drain();
    double messages = topic.acknowledged() - before;
    double perSecond = messages * 1e9 / (System.nanoTime() - start);
    topic.pauseConsumers();
    topic.assertReplicas();
    return Map.of("operations", messages, "perSecond", perSecond);
  }

  private void sendBatch() {
    for (int i = 0; i < batch; i++) {
      topic.send(bodies[nextBody]);
      nextBody = (nextBody + 1) % bodies.length;
    }
  }
}
