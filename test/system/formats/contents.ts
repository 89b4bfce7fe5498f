/** Defines the data that one version writes into a format fixture, and checks that later versions read all of it. */
import assert from "node:assert/strict";
import type { ClusterClient, Message, QueueDescription } from "@kqueuey/client";
import { callWithRetries, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { type Connection, take } from "./features/feature.ts";
import { checkJobs, JOBS_QUEUE } from "./job-contents.ts";
import {
  checkLoggedPartitions,
  checkPartitions,
  LOGGED_QUEUE,
  PARTITIONED_QUEUES,
} from "./partitioned-contents.ts";

const RETENTION_MS = 1_209_600_000;
const LEASE_MS = 43_200_000;
const ATTRIBUTES = {
  visibilityTimeoutMs: LEASE_MS,
  retentionMs: RETENTION_MS,
  deadLetter: { queue: "dead", maximumReceives: 5 },
} as const;
const MESSAGES = 300;
const DELETED = 50;
const IN_FLIGHT = 20;
const AFTER_CHECKPOINT = 10;

/** Metadata stored with a fixture, including receipt handles of in-flight messages, which must stay valid. */
export interface Notes {
  /**
   * The wall-clock time of writing. Downtime counts towards retention, so the test shifts the clock back to this time.
   */
  readonly writtenAtMs: number;
  readonly held: readonly string[];
  readonly step: string;
  /** The deduplication key of a message that was sent to `bulk` and acknowledged. Older fixtures do not have it. */
  readonly key?: string;
  /** The id of a dead letter on its way from the queue `failing` to `failed`, in fixtures with data groups. */
  readonly deadLetterId?: string;
  /** The receipt handle of a message in the queue `spread`, in fixtures with partitions. */
  readonly heldInPartition?: string;
  /** The id of a message with a result in the queue `jobs`, in fixtures with job control. */
  readonly resultId?: string;
}

/** Decodes the metadata of a fixture. */
export function notesOf(value: unknown): Notes {
  const key = textAt(value, "key");
  const deadLetterId = textAt(value, "deadLetterId");
  const heldInPartition = textAt(value, "heldInPartition");
  const resultId = textAt(value, "resultId");
  return {
    ...(resultId === "" ? {} : { resultId }),
    ...(heldInPartition === "" ? {} : { heldInPartition }),
    ...(key === "" ? {} : { key }),
    ...(deadLetterId === "" ? {} : { deadLetterId }),
    writtenAtMs: numberAt(value, "writtenAtMs"),
    held: listAt(value, "held").filter((receipt) => typeof receipt === "string"),
    step: textAt(value, "step"),
  };
}

/** Writes the fixture's queues and messages. `checkpoint` must resolve once all data so far is checkpointed. */
export async function populate(
  { client, url }: Connection,
  checkpoint: () => Promise<void>,
): Promise<Notes> {
  await client.createQueue("dead", { attributes: { retentionMs: RETENTION_MS } });
  await client.createQueue("orders", { attributes: ATTRIBUTES, tags: { team: "a" } });
  const orders = client.queue("orders");
  await orders.sendBatch(Array.from({ length: MESSAGES }, (_, i) => order(i)));
  // These are long polls, because a new leader of an early release may answer a short poll before it has caught up.
  await orders.tombstone(await take(orders, DELETED));
  const held = await take(orders, IN_FLIGHT);
  const step = await populateFifo({ client, url });
  await client.createQueue("bulk");
  await checkpoint();
  const later = Array.from({ length: AFTER_CHECKPOINT }, (_, i) => order(MESSAGES + i));
  await orders.sendBatch(later);
  return { writtenAtMs: Date.now(), held: held.map(({ receiptHandle }) => receiptHandle), step };
}

/** Sends a message with a deduplication key, then receives and acknowledges it. */
export async function useDeduplicationKey(client: ClusterClient, key: string): Promise<void> {
  const bulk = client.queue("bulk");
  await bulk.send({ body: "once", key });
  await bulk.tombstone(await bulk.receive({ maxMessages: 10 }));
}

async function populateFifo({ client, url }: Connection): Promise<string> {
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const attributes = { fifo, visibilityTimeoutMs: LEASE_MS, retentionMs: RETENTION_MS };
  await client.createQueue("steps.fifo", { attributes });
  const steps = client.queue("steps.fifo");
  for (let i = 0; i < 10; i++) {
    for (const groupId of ["a", "b"]) {
      // The native API names the key alike in all releases, but their clients do not.
      const message = { text: `${groupId}${i}`, groupId, deduplicationId: `${groupId}-${i}` };
      await callWithRetries(url, "QueueService/Send", { queue: steps.name, messages: [message] });
    }
  }
  const [first] = await steps.receive({ waitMs: 20_000 });
  assert.equal(first?.text, "a0");
  return first?.receiptHandle ?? "";
}

function order(number: number): { body: string; attributes: Record<string, string | Uint8Array> } {
  return {
    body: `order ${number} ü`,
    attributes: { number: String(number), raw: Uint8Array.of(0, 255) },
  };
}

/** Throws unless everything that `populate` stored is present and unchanged. `otherQueues` must exist too. */
export async function checkContents(
  { client, url }: Connection,
  notes: Notes,
  otherQueues: readonly string[] = [],
): Promise<void> {
  const { deadLetterId, heldInPartition, resultId } = notes;
  const described = await checkQueues(client, [
    ...otherQueues,
    ...(resultId === undefined ? [] : [JOBS_QUEUE]),
    ...(deadLetterId === undefined ? [] : ["failed", "failing"]),
    ...(heldInPartition === undefined ? [] : [LOGGED_QUEUE, ...PARTITIONED_QUEUES]),
  ]);
  const waiting = MESSAGES + AFTER_CHECKPOINT - DELETED - IN_FLIGHT;
  assert.deepEqual([described.available, described.inFlight], [waiting, IN_FLIGHT]);

  const orders = client.queue("orders");
  const received = await orders.receive({ maxMessages: 1_000 });
  const numbers = received.map((message) => numberOf(message));
  assert.deepEqual(
    numbers,
    Array.from({ length: waiting }, (_, i) => DELETED + IN_FLIGHT + i),
  );
  const outcomes = await orders.tombstone([...received, ...notes.held]);
  assert.ok(outcomes.every(({ outcome }) => outcome === "effective"));
  await checkFifo(client, notes.step);
  if (notes.key !== undefined) await checkKey(client, notes.key);
  if (deadLetterId !== undefined) await checkDeadLetter(client, deadLetterId);
  if (resultId !== undefined) await checkJobs(client, resultId, "logged");
  if (heldInPartition === undefined) return;
  await checkPartitions({ client, url }, heldInPartition);
  await checkLoggedPartitions(client);
}

/** Throws unless a cluster that was restored from a backup has all messages. A restore ends every lease. */
export async function checkRestoredContents(
  { client, url }: Connection,
  notes: Notes,
): Promise<void> {
  const hasPartitions = notes.heldInPartition !== undefined;
  await checkQueues(client, [
    ...(notes.resultId === undefined ? [] : [JOBS_QUEUE]),
    ...(hasPartitions ? PARTITIONED_QUEUES : []),
  ]);
  if (notes.resultId !== undefined) await checkJobs(client, notes.resultId, "old");
  const count = MESSAGES + AFTER_CHECKPOINT - DELETED;
  const orders = await client.queue("orders").receive({ maxMessages: 1_000 });
  assert.deepEqual(
    orders.map((message) => numberOf(message)).toSorted((a, b) => a - b),
    Array.from({ length: count }, (_, i) => DELETED + i),
  );
  const steps = await client.queue("steps.fifo").receive({ maxMessages: 20 });
  for (const group of ["a", "b"]) {
    assert.deepEqual(
      steps.filter(({ groupId }) => groupId === group).map(({ text }) => text),
      Array.from({ length: 10 }, (_, i) => `${group}${i}`),
    );
  }
  if (notes.key !== undefined) await checkKey(client, notes.key);
  if (hasPartitions) await checkPartitions({ client, url }, undefined);
}

/** Checks the list of queues and the definition of `orders`, and returns that queue's description. */
async function checkQueues(
  client: ClusterClient,
  others: readonly string[],
): Promise<QueueDescription> {
  const { queues } = await client.listQueues();
  assert.deepEqual(queues, ["bulk", "dead", "orders", "steps.fifo", ...others].sort());
  const described = await client.describeQueue("orders");
  const { visibilityTimeoutMs, retentionMs, deadLetter } = described.attributes;
  assert.deepEqual({ visibilityTimeoutMs, retentionMs, deadLetter }, ATTRIBUTES);
  assert.deepEqual(described.tags, { team: "a" });
  return described;
}

async function checkDeadLetter(client: ClusterClient, messageId: string): Promise<void> {
  const received = await client.queue("failed").receive({ maxMessages: 10, waitMs: 20_000 });
  assert.deepEqual(
    received.map(({ id, text, deadLetterSource }) => [id, text, deadLetterSource]),
    [[messageId, "dead letter", "failing"]],
  );
}

async function checkKey(client: ClusterClient, key: string): Promise<void> {
  await client.queue("bulk").send({ body: "twice", key });
  assert.equal((await client.describeQueue("bulk")).available, 0);
}

function numberOf(message: Message): number {
  const number = Number(message.attributes["number"]);
  assert.equal(message.text, `order ${number} ü`);
  assert.deepEqual(
    Uint8Array.from(Buffer.from(message.attributes["raw"] ?? "")),
    Uint8Array.of(0, 255),
  );
  return number;
}

async function checkFifo(client: ClusterClient, step: string): Promise<void> {
  const steps = client.queue("steps.fifo");
  const texts = async (): Promise<string[]> =>
    (await steps.receive({ maxMessages: 20 })).map(({ text }) => text);
  // Group a is blocked, because its first message is in flight.
  assert.deepEqual(
    await texts(),
    Array.from({ length: 10 }, (_, i) => `b${i}`),
  );
  assert.deepEqual(await steps.tombstone([step]), [{ outcome: "effective" }]);
  assert.deepEqual(
    await texts(),
    Array.from({ length: 9 }, (_, i) => `a${i + 1}`),
  );
}
