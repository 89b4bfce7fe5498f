/** The configuration of Kafka's brokers and clients, with the reason for each change from the defaults. */
import {
  BATCH_WINDOW,
  BODY_BYTES,
  type LoadCommand,
  type LoadOptions,
  QUEUE,
} from "../load-protocol.ts";

/** How a Kafka variant consumes, and whether it syncs. */
export interface KafkaMode {
  /** A share group leases and acknowledges single messages. A consumer group only commits offsets. */
  readonly group: "share" | "consumer";
  readonly fsync: boolean;
}

/** The ports and the data folder of one node, which is both a broker and a controller. */
export interface KafkaNode {
  readonly id: number;
  readonly brokerPort: number;
  readonly controllerPort: number;
  readonly data: string;
}

type Properties = Readonly<Record<string, string | number | boolean>>;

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
export function brokerConfig(node: KafkaNode, all: readonly KafkaNode[], mode: KafkaMode): string {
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
    ...(mode.fsync && { "log.flush.interval.messages": 1 }),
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
    // No node fails in these workloads, and a busy machine must not cause an election.
    "controller.quorum.fetch.timeout.ms": 20_000,
    "broker.session.timeout.ms": 30_000,
    // Trials are short, so groups must form at once.
    "group.initial.rebalance.delay.ms": 0,
    "group.share.min.heartbeat.interval.ms": 500,
    "group.share.heartbeat.interval.ms": 500,
    "group.share.assignment.interval.ms": 0,
  });
  return `${lines.join("\n")}\n`;
}

/** Returns the arguments of the Java load process, which `bench/java/kafka/Arguments.java` reads. */
export function loadArguments(
  { target, tuning, load, ms }: LoadOptions & LoadCommand,
  warmUpSeconds: number,
  mode: KafkaMode,
): string[] {
  const shared = mode.group === "share";
  const forThroughput = {
    partitions: 1,
    window: BATCH_WINDOW,
    consumers: tuning.receivers,
    batch: tuning.batch,
    "producer.linger.ms": 5,
    "producer.batch.size": tuning.batch * (BODY_BYTES + RECORD_OVERHEAD_BYTES),
    // An acknowledgement waits behind its consumer's pending fetch, so an empty fetch must not take the default 500 ms.
    "consumer.fetch.max.wait.ms": 20,
  };
  const forLatency = {
    partitions: 1,
    // A share consumer does not fetch while its acknowledgement is in flight, so a second one receives meanwhile.
    consumers: shared ? 2 : 1,
    "producer.linger.ms": 0,
    // A broker handles the requests of one connection one at a time. With the default of five in flight, a message
    // waits for five replication rounds. With one, the producer puts all waiting messages into the next request.
    "producer.max.in.flight.requests.per.connection": 1,
    "consumer.fetch.max.wait.ms": 20,
  };
  return toPairs({
    kind: load.kind,
    ...(load.kind === "latency" ? { rate: load.rate, ...forLatency } : forThroughput),
    topic: QUEUE,
    replicas: target.replicas,
    group: mode.group,
    bodyBytes: BODY_BYTES,
    warmUpSeconds: Math.ceil(warmUpSeconds),
    seconds: Math.ceil(ms / 1_000),
    "client.bootstrap.servers": target.addresses.join(","),
    "client.enable.metrics.push": false,
    "client.send.buffer.bytes": -1,
    "client.receive.buffer.bytes": -1,
    "producer.acks": "all",
    "producer.max.request.size": 8 * MIB,
    "producer.buffer.memory": 128 * MIB,
    "consumer.group.id": QUEUE,
    "consumer.max.poll.records": 5_000,
    "consumer.max.partition.fetch.bytes": 8 * MIB,
    ...(shared
      ? { "consumer.share.acknowledgement.mode": "explicit" }
      : {
          "consumer.enable.auto.commit": false,
          "consumer.auto.offset.reset": "earliest",
          "consumer.heartbeat.interval.ms": 500,
        }),
  });
}

function toPairs(properties: Properties): string[] {
  return Object.entries(properties).map(([name, value]) => `${name}=${value}`);
}
