import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.locks.LockSupport;

/** The workload "latency" for Kafka. It measures what src/loads/latency.ts measures. */
final class Latency {
  static Map<String, Double> run(Arguments arguments) throws Exception {
    int rate = arguments.integer("rate");
    int bodyBytes = arguments.integer("bodyBytes");
    int skipped = arguments.integer("warmUpSeconds") * rate;
    int count = skipped + arguments.integer("seconds") * rate;
    long[] due = new long[count];
    long[] confirmed = new long[count];
    long[] delivered = new long[count];
    Topic topic = new Topic(arguments, body -> delivered[ByteBuffer.wrap(body).getInt()] = System.nanoTime());
    Random random = new Random();
    long start = System.nanoTime();
    for (int i = 0; i < count; i++) {
      int index = i;
      byte[] body = new byte[bodyBytes];
      random.nextBytes(body);
      ByteBuffer.wrap(body).putInt(index);
      due[index] = start + index * 1_000_000_000L / rate;
      while (System.nanoTime() < due[index]) LockSupport.parkNanos(due[index] - System.nanoTime());
      topic.send(body, () -> confirmed[index] = System.nanoTime());
    }
    topic.drain();
    Map<String, Double> measurements = new HashMap<>(percentiles("confirm", confirmed, due, skipped));
    measurements.putAll(percentiles("endToEnd", delivered, due, skipped));
    return measurements;
  }

  private static Map<String, Double> percentiles(String name, long[] completed, long[] due, int skipped) {
    double[] ms = new double[due.length - skipped];
    Arrays.setAll(ms, i -> (completed[skipped + i] - due[skipped + i]) / 1e6);
    Arrays.sort(ms);
    return Map.of(
        name + "P50Ms", percentile(ms, 50),
        name + "P99Ms", percentile(ms, 99),
        name + "P999Ms", percentile(ms, 99.9),
        name + "MaxMs", percentile(ms, 100));
  }

  private static double percentile(double[] sorted, double percent) {
    return sorted[(int) Math.ceil(sorted.length * percent / 100) - 1];
  }
}
