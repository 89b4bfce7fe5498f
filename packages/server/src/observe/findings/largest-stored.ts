/** Finds the queues and topics that hold the most bytes on a node. Its findings name them when space is low. */
import { isTopicName, topicNameOf } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";

const REPORTED_MAX = 10;
/** Once there are enough to report, those below this part of all stored bytes are skipped, to keep the sort short. */
const PART_MIN = 1 / 1_000;

/** The bytes of one queue or topic. One name covers all partitions, and deleted queues with messages in transit. */
export interface StoredBytes {
  readonly kind: "queue" | "topic";
  readonly name: string;
  readonly bytes: number;
}

/** Returns the largest queues and topics, the largest first. */
export function findLargestStored(engine: Pick<NodeEngine, "replicas">): readonly StoredBytes[] {
  const views = Array.from(engine.replicas(), ({ machine }) => machine.disk);
  let totalBytes = 0;
  for (const view of views) {
    view.visit((_name, bytes) => {
      totalBytes += bytes;
    });
  }
  const sums = new Map<string, StoredBytes>();
  for (const view of views) {
    view.visit((storedName, bytes) => {
      if (bytes < PART_MIN * totalBytes && sums.size >= REPORTED_MAX) return;
      const kind = isTopicName(storedName) ? "topic" : "queue";
      const name = kind === "topic" ? topicNameOf(storedName) : storedName;
      const key = `${kind} ${name}`;
      sums.set(key, { kind, name, bytes: bytes + (sums.get(key)?.bytes ?? 0) });
    });
  }
  return [...sums.values()].sort((a, b) => b.bytes - a.bytes).slice(0, REPORTED_MAX);
}
