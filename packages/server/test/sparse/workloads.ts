/** Workloads that store sparse data: one long-lived message per 1,000 log entries, or one message per write. */
import type { NewMessage, QueueAttributeChanges } from "../../src/broker/broker.ts";
import type { MeasuredNode } from "./measured-node.ts";

/** A workload has the queues `kept` and either `jobs` or `jobs.fifo`. */
export interface Workload {
  /** The attributes of the jobs' queue. */
  readonly attributes?: QueueAttributeChanges;
  /** The number of messages that one round leaves behind. */
  readonly messages: number;
  /** The real memory that each of them may hold. */
  readonly bytesMax: number;
  /** Writes about 1,000 log entries. */
  round(node: MeasuredNode, number: number): Promise<void>;
}

/** The manual allows more disk space for a node that is busier than this. */
const PAUSE_MS = 300;
const REMINDER = { delayMs: 86_400_000 };
/** A message that is alone in its chunk of the entry map. */
const OWN_CHUNK = { messages: 1, bytesMax: 700 };
/** A message among the jobs of its own queue also keeps a page of the message index. */
const OWN_PAGE = { messages: 1, bytesMax: 3_000 };

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  reminders: {
    ...OWN_CHUNK,
    async round(node) {
      await runJobs(node);
      await node.send("kept", REMINDER);
    },
  },
  "dead-letters": {
    ...OWN_CHUNK,
    bytesMax: 1_200,
    attributes: { deadLetter: { queue: "kept", maximumReceives: 1 } },
    async round(node) {
      await runJobs(node);
      await node.send("jobs");
      await node.fail("jobs");
    },
  },
  "same-queue": {
    ...OWN_PAGE,
    attributes: { jobs: { historyMs: 60_000 } },
    async round(node) {
      await runJobs(node, "jobs", () => ({ job: { ttlMs: 60_000 } }));
      await node.send("jobs", REMINDER);
    },
  },
  fifo: {
    ...OWN_PAGE,
    // The message also keeps its group, and its page has a chain plane.
    bytesMax: 4_000,
    attributes: { fifo: { deduplicationScope: "queue", contentBasedDeduplication: false } },
    async round(node, number) {
      await runJobs(node, "jobs.fifo", (job) => ({
        groupId: `job-${job}`,
        deduplicationId: `${number}-${job}`,
      }));
      await node.send("jobs.fifo", { groupId: `stuck-${number}`, deduplicationId: `${number}` });
      await node.receive("jobs.fifo");
    },
  },
  trickle: {
    messages: 1_000,
    bytesMax: 70,
    async round(node) {
      for (let sent = 0; sent < 1_000; sent++) {
        await node.send("kept");
        node.wait(PAUSE_MS);
      }
    },
  },
};

async function runJobs(
  node: MeasuredNode,
  queue = "jobs",
  fieldsOf?: (job: number) => Partial<NewMessage>,
): Promise<void> {
  for (let job = 0; job < 333; job++) {
    await node.runJob(queue, fieldsOf?.(job));
    node.wait(PAUSE_MS);
  }
}
