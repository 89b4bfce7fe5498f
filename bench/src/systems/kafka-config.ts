/** The configuration of Kafka's brokers and clients, with the reason for each change from the defaults. */
import { BATCH_WINDOW, BODY_BYTES, QUEUE, type Target } from "../load-protocol.ts";

/** The ports and the data folder of one node, which is both a broker and a controller. */
export interface KafkaNode {
  readonly id: number;
  readonly brokerPort: number;
  readonly controllerPort: number;
  readonly data: string;
}

type Properties = Readonly<Record<string, string | number | boolean>>;

/** The fastest settings for a synced share group on two cores. One producer is enough, because it pipelines batches. */
const TUNING = { batch: 5_000, consumers: 2 };
const MIB = 1_048_576;
/** An upper bound on the bytes that the record format adds to a body. */
const RECORD_OVERHEAD_BYTES = 12;

/** The flags of Kafka's own start script, with heap regions that are large enough for a batch. */
export const BROKER_JVM_FLAGS: readonly string[] = [
  ...["-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:G1HeapRegionSize=16M"],
  ...["-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent"],
  "-XX:MaxInlineLevel=15",
];

/** A large heap keeps garbage collection in the load process from counting against Kafka. */
export const LOAD_JVM_FLAGS: readonly string[] = ["-Xms1G", "-Xmx1G", "-XX:+UseParallelGC"];

/** Returns the contents of a node's `server.properties`. */
export function brokerConfig(node: KafkaNode, all: readonly KafkaNode[]): string {
  const voters = all.map(({ id, controllerPort }) => `${id}@127.0.0.1:${controllerPort}`);
  const broker = `PLAINTEXT://127.0.0.1:${node.brokerPort}`;
  const lines = toPairs({
    "process.roles": "broker,controller",
    "node.id": node.id,
    listeners: `${broker},CONTROLLER://127.0.0.1:${node.controllerPort}`,
    "advertised.listeners": broker,
    "controller.listener.names": "CONTROLLER",
    "controller.quorum.voters": voters.join(","),
    "log.dirs": node.data,
    "auto.create.topics.enable": false,
    "min.insync.replicas": 2,
    // This also applies to the internal topic that stores acknowledgements, which KQueuey syncs too.
    "log.flush.interval.messages": 1,
    // For throughput: the most leased messages that Kafka allows, large fetches, and automatic socket buffer sizes.
    "group.share.partition.max.record.locks": 10_000,
    "group.share.max.partition.max.record.locks": 10_000,
    "message.max.bytes": 8 * MIB,
    "replica.fetch.max.bytes": 16 * MIB,
    "replica.fetch.response.max.bytes": 32 * MIB,
    "socket.send.buffer.bytes": -1,
    "socket.receive.buffer.bytes": -1,
    "replica.socket.receive.buffer.bytes": -1,
    // Three nodes share one machine, so each has fewer threads, and the internal topics have 3 partitions, not 50.
    "num.network.threads": 2,
    "num.io.threads": 4,
    "offsets.topic.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "log.cleaner.dedupe.buffer.size": 16 * MIB,
    // No node fails in this workload, and a busy machine must not cause an election.
    "controller.quorum.fetch.timeout.ms": 20_000,
    "broker.session.timeout.ms": 30_000,
    // Trials are short, so groups must form at once.
    "group.share.min.heartbeat.interval.ms": 500,
    "group.share.heartbeat.interval.ms": 500,
    "group.share.assignment.interval.ms": 0,
  });
  return `${lines.join("\n")}\n`;
}

/** Returns the arguments of the Java load process, which `bench/java/kafka/Arguments.java` reads. */
export function loadArguments(target: Target): string[] {
  return toPairs({
    ...TUNING,
    window: BATCH_WINDOW,
    topic: QUEUE,
    replicas: target.replicas,
    bodyBytes: BODY_BYTES,
    "client.bootstrap.servers": target.addresses.join(","),
    "client.enable.metrics.push": false,
    "client.send.buffer.bytes": -1,
    "client.receive.buffer.bytes": -1,
    "producer.acks": "all",
    "producer.linger.ms": 5,
    "producer.batch.size": TUNING.batch * (BODY_BYTES + RECORD_OVERHEAD_BYTES),
    "producer.max.request.size": 8 * MIB,
    "producer.buffer.memory": 128 * MIB,
    "consumer.group.id": QUEUE,
    "consumer.max.poll.records": 5_000,
    "consumer.max.partition.fetch.bytes": 8 * MIB,
    "consumer.share.acknowledgement.mode": "explicit",
    // An acknowledgement waits behind its consumer's pending fetch, so an empty fetch must not take the default 500 ms.
    "consumer.fetch.max.wait.ms": 20,
  });
}

function toPairs(properties: Properties): string[] {
  return Object.entries(properties).map(([name, value]) => `${name}=${value}`);
}
