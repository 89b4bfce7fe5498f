/** Sends messages one at a time and counts the acknowledged ones, to compare with what a node still has. */
import { ByteWriter, type NodeId, wallTime } from "@kqueuey/base";
import { encodeSend, type QueueId } from "@kqueuey/queue";
import { GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import { plainWorkload } from "../../src/workload/plan.ts";
import { Workload } from "../../src/workload/workload.ts";

const BODY_BYTES = 200;

/** Sends to a queue of its own and counts the acknowledgements. */
export class SendCounter {
  /** The number of acknowledged sends. */
  acknowledged = 0;
  readonly #cluster: SimCluster;
  readonly #queue: QueueId;

  /** Creates a queue. The cluster must have a leader. */
  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    const workload = new Workload(cluster, plainWorkload(1_000));
    workload.createQueues();
    this.#queue = workload.queue;
  }

  /** Sends a message through a node without waiting for the response. */
  send(by: NodeId): void {
    const { random } = this.#cluster;
    const body = new Uint8Array(BODY_BYTES);
    const message = {
      sentAtMs: wallTime(1),
      bodyMd5: digest16(body),
      sender: "test",
      traceHeader: undefined,
      attributes: [],
      body,
    };
    const hash = Uint8Array.from({ length: 16 }, () => random.nextU32() & 0xff);
    const writer = new ByteWriter();
    const requestId = { kind: "hash", hash } as const;
    encodeSend(writer, { requestId, queueId: this.#queue, messages: [message] }, crc32);
    const command = writer.take();
    this.#cluster.engine(by)?.call(GROUP, { kind: "command", command }, (reply) => {
      if (reply.kind === "outcome" && reply.outcome.kind === "sent") this.acknowledged += 1;
    });
  }

  /** Sends `count` messages, one every `everyMs`. */
  sendMany(by: NodeId, count: number, everyMs: number): void {
    for (let sent = 0; sent < count; sent++) {
      this.send(by);
      this.#cluster.world.runFor(everyMs);
    }
  }

  /** Returns the number of messages in the node's state, or 0 if there is no such node. */
  messageCountOn(id: NodeId | undefined): number {
    const machine = id === undefined ? undefined : this.#cluster.replica(id)?.machine;
    const view = machine?.describe(this.#queue);
    return (view?.available ?? 0) + (view?.inFlight ?? 0);
  }
}
