/** The demo's worker process. It receives batches of records, extracts each city's population and acknowledges them. */
import { setTimeout as pause } from "node:timers/promises";
import { createClient, type Message, type QueueHandle } from "@kqueuey/client";
import { type Body, nowMs, receiveAssignment, report } from "./ipc.ts";
import type { AckOutcome } from "./ledger.ts";

const BATCH = 250;
const LOOPS = 2;
const RETRY_MS = 200;

const { endpoints, queue: name } = await receiveAssignment();
const stopping = new AbortController();
process.on("message", (value) => {
  if (value === "stop") stopping.abort();
});
const client = createClient({ endpoints, name: "cities-worker", timeoutMs: 60_000 });
const queue = client.queue(name);

await Promise.all(Array.from({ length: LOOPS }, () => work(queue)));
await client.close();
await report({ kind: "done" });
process.disconnect();

async function work(source: QueueHandle): Promise<void> {
  while (!stopping.signal.aborted) {
    const messages = await receiveBatch(source);
    if (messages.length === 0) continue;
    const receivedAtMs = nowMs();
    const bodies = messages.map((message) => decode(message.json()));
    const outcomes = await acknowledge(source, messages);
    await report({
      kind: "processed",
      records: bodies.map((body) => body.record),
      messageIds: messages.map((message) => message.id),
      attempts: messages.map(({ attempt = 1 }) => attempt),
      fencingTokens: messages.map((message) => message.fencingToken),
      outcomes,
      countries: bodies.map((body) => body.country),
      populations: bodies.map((body) => body.population),
      receivedAtMs,
      acknowledgedAtMs: nowMs(),
    });
  }
}

async function receiveBatch(source: QueueHandle): Promise<Message[]> {
  try {
    return await source.receive({ maxMessages: BATCH, waitMs: 1_000 });
  } catch {
    // The client has already retried for a minute, so the cluster probably has no quorum. Keep trying until it
    // recovers.
    await pause(RETRY_MS);
    return [];
  }
}

/**
 * Acknowledges the messages. If the call fails, the outcome is unknown, and unacknowledged messages are redelivered.
 */
async function acknowledge(
  source: QueueHandle,
  messages: readonly Message[],
): Promise<AckOutcome[]> {
  try {
    const outcomes = await source.tombstone(messages);
    return outcomes.map(({ outcome }) => (outcome === "error" ? "unknown" : outcome));
  } catch {
    return messages.map(() => "unknown");
  }
}

function decode(value: unknown): Body {
  if (
    typeof value === "object" &&
    value !== null &&
    "record" in value &&
    "name" in value &&
    "country" in value &&
    "population" in value
  ) {
    return {
      record: Number(value.record),
      name: String(value.name),
      country: String(value.country),
      population: Number(value.population),
    };
  }
  throw new Error(`the message body is not a city record: ${JSON.stringify(value)}`);
}
