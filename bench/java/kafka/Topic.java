import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A new topic with one producer and a group of consumers. A message counts as acknowledged when the broker has
 * confirmed its acknowledgement, or the commit of its offset.
 */
final class Topic {
  /** Commit callbacks run inside {@code poll}, so a long timeout would delay the counting of acknowledgements. */
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(5);
  private static final long DRAIN_TIMEOUT_NANOS = Duration.ofSeconds(60).toNanos();

  private final String name;
  private final Consumer<byte[]> handler;
  private final KafkaProducer<byte[], byte[]> producer;
  private final AtomicLong confirmed = new AtomicLong();
  private final AtomicLong acknowledged = new AtomicLong();
  private final Map<Integer, Long> committedOffsets = new HashMap<>();
  /** Only one thread sends at a time. */
  private long sent;

  /** Creates the topic, and returns when an empty probe message from every partition has been acknowledged. */
  Topic(Arguments arguments, Consumer<byte[]> handler) throws Exception {
    this.name = arguments.text("topic");
    this.handler = handler;
    boolean shared = arguments.text("group").equals("share");
    create(arguments, shared);
    producer = new KafkaProducer<>(
        arguments.clientConfig("producer"), new ByteArraySerializer(), new ByteArraySerializer());
    Map<String, Object> config = arguments.clientConfig("consumer");
    for (int i = 0; i < arguments.integer("consumers"); i++) {
      new Thread(shared ? () -> consumeInShareGroup(config) : () -> consumeInConsumerGroup(config)).start();
    }
    for (int partition = 0; partition < arguments.integer("partitions"); partition++) {
      send(new ProducerRecord<>(name, partition, null, new byte[0]), () -> {});
    }
    drain();
  }

  void send(byte[] body, Runnable onConfirmed) {
    send(new ProducerRecord<>(name, body), onConfirmed);
  }

  long acknowledged() {
    return acknowledged.get();
  }

  long unacknowledged() {
    return sent - acknowledged.get();
  }

  /** Waits for the messages in flight, and fails unless every send was confirmed once and acknowledged once. */
  void drain() throws InterruptedException {
    long start = System.nanoTime();
    while ((confirmed.get() < sent || acknowledged.get() < sent) && System.nanoTime() - start < DRAIN_TIMEOUT_NANOS) {
      Thread.sleep(10);
    }
    if (confirmed.get() != sent || acknowledged.get() != sent) {
      throw new IllegalStateException(
          sent + " messages were sent, but " + confirmed + " were confirmed and " + acknowledged + " acknowledged");
    }
  }

  private void send(ProducerRecord<byte[], byte[]> record, Runnable onConfirmed) {
    sent++;
    producer.send(record, (metadata, error) -> {
      Load.exitOnError(error);
      onConfirmed.run();
      confirmed.incrementAndGet();
    });
  }

  private void create(Arguments arguments, boolean shared) throws Exception {
    int replicas = arguments.integer("replicas");
    try (Admin admin = Admin.create(arguments.clientConfig("admin"))) {
      while (admin.describeCluster().nodes().get().size() < replicas) Thread.sleep(100);
      admin.createTopics(List.of(new NewTopic(name, arguments.integer("partitions"), (short) replicas))).all().get();
      if (!shared) return;
      // By default a share group skips the messages that were sent before its first fetch.
      ConfigEntry fromStart = new ConfigEntry("share.auto.offset.reset", "earliest");
      ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, arguments.text("consumer.group.id"));
      admin.incrementalAlterConfigs(Map.of(group, List.of(new AlterConfigOp(fromStart, AlterConfigOp.OpType.SET))))
          .all().get();
    }
  }

  private void consumeInShareGroup(Map<String, Object> config) {
    var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.setAcknowledgementCommitCallback((offsets, error) -> {
      Load.exitOnError(error);
      offsets.values().forEach(ofPartition -> acknowledged.addAndGet(ofPartition.size()));
    });
    consumer.subscribe(List.of(name));
    while (true) {
      ConsumerRecords<byte[], byte[]> records = consumer.poll(POLL_TIMEOUT);
      for (ConsumerRecord<byte[], byte[]> record : records) {
        handle(record);
        consumer.acknowledge(record, AcknowledgeType.ACCEPT);
      }
      if (!records.isEmpty()) consumer.commitAsync();
    }
  }

  private void consumeInConsumerGroup(Map<String, Object> config) {
    var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(name));
    while (true) {
      ConsumerRecords<byte[], byte[]> records = consumer.poll(POLL_TIMEOUT);
      records.forEach(this::handle);
      if (records.isEmpty()) continue;
      consumer.commitAsync(records.nextOffsets(), (offsets, error) -> {
        // A commit can fail during a rebalance. The next commit of the partition then covers its messages.
        if (error == null) offsets.forEach((partition, next) -> countCommit(partition.partition(), next.offset()));
      });
    }
  }

  private void handle(ConsumerRecord<byte[], byte[]> record) {
    if (record.value().length > 0) handler.accept(record.value());
  }

  private synchronized void countCommit(int partition, long offset) {
    long before = committedOffsets.getOrDefault(partition, 0L);
    if (offset <= before) return;
    committedOffsets.put(partition, offset);
    acknowledged.addAndGet(offset - before);
  }
}
