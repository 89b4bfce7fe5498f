/** Reports which queues and topics hold the most bytes on a node. `kqueuey doctor` names them when space is low. */
import { isTopicName, topicNameOf } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import type { Exposition } from "./exposition.ts";

const REPORTED_MAX = 10;
/** Once there are enough to report, those below this part of all stored bytes are skipped, to keep the sort short. */
const PART_MIN = 1 / 1_000;

/** Adds the largest queues and topics. One name covers all partitions, and deleted queues with messages in transit. */
export function addDiskMetrics(exposition: Exposition, engine: Pick<NodeEngine, "replicas">): void {
  const views = Array.from(engine.replicas(), ({ machine }) => machine.disk);
  let totalBytes = 0;
  for (const view of views) {
    view.visit((_name, bytes) => {
      totalBytes += bytes;
    });
  }
  const sums = new Map<string, { kind: string; name: string; bytes: number }>();
  for (const view of views) {
    view.visit((storedName, bytes) => {
      if (bytes < PART_MIN * totalBytes && sums.size >= REPORTED_MAX) return;
      const kind = isTopicName(storedName) ? "topic" : "queue";
      const name = kind === "topic" ? topicNameOf(storedName) : storedName;
      const key = `${kind} ${name}`;
      sums.set(key, { kind, name, bytes: bytes + (sums.get(key)?.bytes ?? 0) });
    });
  }
  const largest = [...sums.values()].sort((a, b) => b.bytes - a.bytes).slice(0, REPORTED_MAX);
  for (const { bytes, ...labels } of largest)
    exposition.add("kqueuey_largest_stored_bytes", bytes, labels);
}
