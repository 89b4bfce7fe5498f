/** Defines the stored batches, range tombstones and batch keys of the fixtures from feature level 6. */
import assert from "node:assert/strict";
import { drain, type Feature, type Instance, RECORDED_AT_MS, take, textsOf } from "./feature.ts";

const LEASED = 3;

interface BatchShape {
  readonly count: number;
  readonly acknowledged: number;
  readonly hasMetadata: boolean;
}

/** Returns a stored batch in which a gap of acknowledged messages separates leased messages from available ones. */
export function storedBatch({ count, acknowledged, hasMetadata }: BatchShape): Feature {
  const messages = Array.from({ length: count }, (_, i) => ({
    body: `item ${i} ü`,
    attributes: hasMetadata && i % 2 === 0 ? { number: String(i), raw: Uint8Array.of(0, 255) } : {},
    traceHeader:
      hasMetadata && i % 3 === 0 ? `Root=1-5759e988-${String(i).padStart(24, "0")}` : undefined,
  }));
  return {
    async write({ client, name }) {
      await client.createQueue(name);
      const queue = client.queue(name);
      await queue.sendBatch(hasMetadata ? messages : messages.map(({ body }) => body));
      const leased = await take(queue, LEASED);
      await queue.tombstone(await take(queue, acknowledged));
      return leased.flatMap(({ id, receiptHandle }) => [id, receiptHandle]);
    },

    async check({ client, name, notes, isRestored }) {
      const queue = client.queue(name);
      const expected = messages.toSpliced(LEASED, acknowledged);
      const { available, inFlight } = await client.describeQueue(name);
      assert.deepEqual(
        [available + inFlight, inFlight],
        [expected.length, isRestored ? 0 : LEASED],
      );
      if (!isRestored) {
        const outcomes = await queue.release(notes.filter((_, i) => i % 2 === 1));
        assert.ok(outcomes.every(({ outcome }) => outcome === "effective"));
      }
      const received = await take(queue, expected.length);
      received.sort((a, b) => a.text.localeCompare(b.text, "en", { numeric: true }));
      assert.deepEqual(
        received.map(({ text, attributes, traceHeader }) => [text, hexOf(attributes), traceHeader]),
        expected.map(({ body, attributes, traceHeader }) => [body, hexOf(attributes), traceHeader]),
      );
      assert.deepEqual(
        received.slice(0, LEASED).map(({ id }) => id),
        notes.filter((_, i) => i % 2 === 0),
      );
    },
  };
}

/** A batch with a key, whose repetition must store nothing and return the same ids. */
export const BATCH_KEY: Feature = {
  async write(instance) {
    await instance.client.createQueue(instance.name);
    return await sendKeyedBatch(instance);
  },

  async check(instance) {
    assert.deepEqual(await sendKeyedBatch(instance), instance.notes);
    assert.equal((await instance.client.describeQueue(instance.name)).available, 2);
  },
};

const MIXED_MESSAGES = [
  { body: "old", slot: "s", key: "old" },
  { body: "new", slot: "s" },
  { body: "unique", slot: "u", replace: false, key: "unique" },
  { body: "duplicate", slot: "u", replace: false, key: "duplicate" },
  { body: "plain", key: "plain" },
] as const;
const KEYED_EVENTS = ["first", "second"].map((body) => ({ body, key: body }));

/** A send and a publish whose messages have their own keys. From feature level 8, each batch is one command. */
export const MESSAGE_KEYS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const { ids = [] } = await client.queue(name).sendBatch(MIXED_MESSAGES, { ids: true });
    await client.topic(name).subscribe(name);
    await client.topic(name).publishBatch(KEYED_EVENTS);
    return ids.map((sent) => sent?.messageId ?? "");
  },

  async check({ client, name, notes }) {
    const queue = client.queue(name);
    const stored = textsOf(await drain(queue, 5));
    assert.deepEqual(stored, ["new", "unique", "plain", "first", "second"]);
    // The slots are free now, so only the keys can make these messages duplicates.
    for (const [i, message] of MIXED_MESSAGES.entries())
      if ("key" in message) assert.equal((await queue.send(message)).messageId, notes[i]);
    for (const event of KEYED_EVENTS)
      assert.equal((await client.topic(name).publish(event)).duplicate, true);
    await drain(queue, 0);
  },
};

function hexOf(attributes: Readonly<Record<string, string | Uint8Array | undefined>>): string[] {
  return Object.entries(attributes).map(
    ([name, value = ""]) => `${name} ${typeof value} ${Buffer.from(value).toString("hex")}`,
  );
}

async function sendKeyedBatch({ client, name }: Instance): Promise<string[]> {
  const batchKey = { id: name, createdAt: new Date(RECORDED_AT_MS) };
  const { ids = [] } = await client.queue(name).sendBatch(["a", "b"], { batchKey, ids: true });
  return ids.map((sent) => sent?.messageId ?? "");
}
