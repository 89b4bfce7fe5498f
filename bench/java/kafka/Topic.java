import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A new topic with one partition, one producer and a share group. A message counts as acknowledged when the broker has
 * confirmed its acknowledgement.
 */
final class Topic {
  /** Commit callbacks run inside {@code poll}, so a long timeout would delay the counting of acknowledgements. */
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(5);
  private static final long DRAIN_TIMEOUT_NANOS = Duration.ofSeconds(60).toNanos();

  private final String name;
  private final int replicas;
  private final Admin admin;
  private final KafkaProducer<byte[], byte[]> producer;
  private final AtomicLong confirmed = new AtomicLong();
  private final AtomicLong acknowledged = new AtomicLong();
  /** Only one thread sends at a time. */
  private long sent;
  /** The consumers wait at this latch before each poll. */
  private volatile CountDownLatch resumed = new CountDownLatch(0);

  /** Creates the topic, and returns when an empty probe message has been acknowledged. */
  Topic(Arguments arguments) throws Exception {
    this.name = arguments.text("topic");
    this.replicas = arguments.integer("replicas");
    admin = Admin.create(arguments.clientConfig("admin"));
    create(arguments.text("consumer.group.id"));
    producer = new KafkaProducer<>(
        arguments.clientConfig("producer"), new ByteArraySerializer(), new ByteArraySerializer());
    Map<String, Object> config = arguments.clientConfig("consumer");
    for (int i = 0; i < arguments.integer("consumers"); i++) {
      new Thread(() -> consume(config)).start();
    }
    send(new byte[0]);
    drain();
    pauseConsumers();
  }

  /** Stops the consumers from polling, which would take CPU time from the samples of another system. */
  void pauseConsumers() {
    resumed = new CountDownLatch(1);
  }

  void resumeConsumers() {
    resumed.countDown();
  }

  void send(byte[] body) {
    sent++;
    producer.send(new ProducerRecord<>(name, body), (metadata, error) -> {
      Load.exitOnError(error);
      confirmed.incrementAndGet();
    });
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
      Thread.sleep(1);
    }
    if (confirmed.get() != sent || acknowledged.get() != sent) {
      throw new IllegalStateException(
          sent + " messages were sent, but " + confirmed + " were confirmed and " + acknowledged + " acknowledged");
    }
  }

  /** Fails unless the partition has as many in-sync replicas as the topic was created with. */
  void assertReplicas() throws Exception {
    var description = admin.describeTopics(List.of(name)).allTopicNames().get().get(name);
    int inSync = description.partitions().get(0).isr().size();
    if (inSync != replicas) throw new IllegalStateException(inSync + " of " + replicas + " replicas are in sync");
  }

  private void create(String groupId) throws Exception {
    while (admin.describeCluster().nodes().get().size() < replicas) Thread.sleep(100);
    admin.createTopics(List.of(new NewTopic(name, 1, (short) replicas))).all().get();
    // By default a share group skips the messages that were sent before its first fetch.
    ConfigEntry fromStart = new ConfigEntry("share.auto.offset.reset", "earliest");
    ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, groupId);
    admin.incrementalAlterConfigs(Map.of(group, List.of(new AlterConfigOp(fromStart, AlterConfigOp.OpType.SET))))
        .all().get();
  }

  private void consume(Map<String, Object> config) {
    var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.setAcknowledgementCommitCallback((offsets, error) -> {
      Load.exitOnError(error);
      offsets.values().forEach(ofPartition -> acknowledged.addAndGet(ofPartition.size()));
    });
    consumer.subscribe(List.of(name));
    while (true) {
      try {
        resumed.await();
      } catch (InterruptedException error) {
        Load.exitOnError(error);
      }
      ConsumerRecords<byte[], byte[]> records = consumer.poll(POLL_TIMEOUT);
      for (ConsumerRecord<byte[], byte[]> record : records) consumer.acknowledge(record, AcknowledgeType.ACCEPT);
      if (!records.isEmpty()) consumer.commitAsync();
    }
  }
}
