/**
 * The operations on NATS JetStream that all of its clients in the benchmarks share. A queue is a subject of a stream
 * with work-queue retention, and a durable pull consumer that has the name of the queue. The stream and the consumer
 * are separate Raft groups, so different servers can lead them.
 */
import {
  AckPolicy,
  type ClusterInfo,
  type JetStreamClient,
  jetstream,
  jetstreamManager,
  RetentionPolicy,
  StorageType,
} from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import type { Target } from "../load-protocol.ts";

/** A queue, and the addresses of the servers that lead its stream and its consumer. */
export interface NatsQueue {
  readonly stream: string;
  readonly subject: string;
  readonly streamLeader: string;
  readonly consumerLeader: string;
}

/** A connection to one server, and its JetStream client. */
export interface NatsSession {
  readonly connection: NatsConnection;
  readonly client: JetStreamClient;
}

/** The timeout outlasts the stalls of a saturated machine. */
const OPTIONS = { timeout: 30_000 };

/** Connects to one server. */
export async function openSession(address: string): Promise<NatsSession> {
  const connection = await connect({ servers: address, ...OPTIONS });
  return { connection, client: jetstream(connection, OPTIONS) };
}

/** Creates a queue, and also its stream unless that exists. */
export async function createNatsQueue(
  { addresses, replicas }: Target,
  stream: string,
  queue: string,
): Promise<NatsQueue> {
  const { connection } = await openSession(addresses[0] ?? "");
  const manager = await jetstreamManager(connection, OPTIONS);
  const subject = subjectOf(stream, queue);
  const streamInfo = await manager.streams.add({
    name: stream,
    subjects: [subjectOf(stream, "*")],
    num_replicas: replicas,
    retention: RetentionPolicy.Workqueue,
    storage: StorageType.File,
  });
  const consumerInfo = await manager.consumers.add(stream, {
    durable_name: queue,
    filter_subject: subject,
    ack_policy: AckPolicy.Explicit,
    // The default limits on running jobs and on waiting pulls would throttle a fleet.
    max_ack_pending: 50_000,
    max_waiting: 10_000,
  });
  await connection.close();
  return {
    stream,
    subject,
    streamLeader: leaderAddress(addresses, streamInfo.cluster),
    consumerLeader: leaderAddress(addresses, consumerInfo.cluster),
  };
}

/** Returns the subject to which the messages of a queue are published. */
export function subjectOf(stream: string, queue: string): string {
  return `${stream}.${queue}`;
}

/** The servers are named `n0`, `n1` and `n2`, in the order of their addresses. */
function leaderAddress(addresses: readonly string[], cluster: ClusterInfo | undefined): string {
  const address = addresses.find((_, index) => cluster?.leader === `n${index}`);
  if (address === undefined) throw new Error(`NATS reported no leader: ${JSON.stringify(cluster)}`);
  return address;
}
