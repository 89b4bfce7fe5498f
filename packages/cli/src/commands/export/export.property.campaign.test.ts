/** Checks that applying an exported file changes nothing in its own cluster, and reproduces that cluster in another. */
import type { ClusterClient } from "@kqueuey/client";
import { excludedAttributes } from "@kqueuey/contract";
import { readDeclarations } from "@kqueuey/server";
import fc from "fast-check";
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { readInventory } from "../apply/inventory.ts";
import { formatYaml } from "./yaml-text.ts";

const OPTIONAL: { requiredKeys: [] } = { requiredKeys: [] };
const between = (min: number, max: number) => fc.integer({ min, max });
const WORDS = ["off", "null", "False", "007", "1e3", "-", "x-a", "orders"];
const name = fc.constantFrom(...WORDS, "__proto__");
const id = fc.constantFrom(...WORDS, "<<", "~", "*a", "a:", "#a", `"'`, "1.10");
const text = fc.oneof(
  id,
  fc.string({
    minLength: 1,
    unit: fc.constantFrom(..."a1 \t\r\n\"'\\#:{-é\u0085\u00a0\u2028\u202e".split("")),
  }),
);

const rate = fc.record(
  { count: between(1, 500), perMs: fc.constantFrom(1_000, 1_500, 60_000), burst: between(1, 9) },
  { requiredKeys: ["count"] },
);
const limit = fc.record({ rate, inFlight: between(1, 9) }, OPTIONAL);
const partitions = between(1, 2);
const attributes = fc.record(
  {
    visibilityTimeoutMs: between(0, 43_200_000),
    delayMs: between(0, 900_000),
    retentionMs: between(60_000, 4_294_967_000),
    maximumMessageBytes: between(1_024, 1_048_576),
    receiveWaitMs: between(0, 20_000),
    fairness: fc.record({ inFlightMin: between(6, 34), inFlightPercent: between(1, 100) }),
    retry: fc.record(
      {
        initialMs: between(1, 7_200_000),
        maxMs: between(7_200_000, 2_592_000_000),
        factor: between(100, 10_000).map((percent) => percent / 100),
        jitterPercent: between(0, 100),
      },
      { requiredKeys: ["initialMs"] },
    ),
    limit,
    groupLimit: limit,
    groupOverrides: fc.dictionary(id, limit, { maxKeys: 4 }),
    maxMessages: between(0, 1_000),
    deadLetterExpired: fc.boolean(),
    strictPriority: fc.boolean(),
    attempts: between(1, 1_000),
    historyMs: between(1_000, 2_592_000_000),
  },
  OPTIONAL,
);
const schedule = fc.record({
  timing: fc.oneof(
    fc.record({ everyMs: between(3_600_000, 86_400_000) }),
    fc.record({
      cron: fc.constant("*/5 3 * * 1"),
      timeZone: fc.constantFrom("UTC", "Europe/Berlin"),
    }),
  ),
  policies: fc.record({
    missed: fc.constantFrom("once", "skip"),
    overlap: fc.constantFrom("allow", "skip"),
  }),
  message: fc.record(
    {
      body: text,
      groupId: id,
      attributes: fc.dictionary(fc.constantFrom("off", "kind"), text),
      ttlMs: between(1_000, 60_000),
      keepResultMs: between(1_000, 60_000),
    },
    { requiredKeys: ["body"] },
  ),
  standardOnly: fc.record(
    { slot: id, priority: fc.constantFrom("high", "normal", "low") },
    OPTIONAL,
  ),
});
const subscription = fc.record(
  {
    filter: text.map((value) => JSON.stringify({ kind: [value, 1.5] })),
    filterScope: fc.constantFrom("body", "attributes"),
    envelope: fc.boolean(),
  },
  OPTIONAL,
);
/** A queue and a topic of the same name. `target` selects a dead-letter queue among this queue and earlier ones. */
const entry = fc.record({
  name,
  isFifo: fc.boolean(),
  isPerGroup: fc.boolean(),
  contentBasedDeduplication: fc.boolean(),
  partitions,
  attributes,
  target: between(0, 3),
  schedules: fc.dictionary(fc.constantFrom("off", "007", "orders"), schedule, { maxKeys: 2 }),
  subscription: fc.option(subscription),
});
type Entry = typeof entry extends fc.Arbitrary<infer Value> ? Value : never;

async function create(client: ClusterClient, given: Entry, earlier: string[]): Promise<void> {
  const { isFifo, contentBasedDeduplication } = given;
  const queue = isFifo ? `${given.name}.fifo` : given.name;
  const isPartitioned = given.partitions > 1;
  const scope = isPartitioned || given.isPerGroup ? "messageGroup" : undefined;
  await client.createQueue(queue, {
    attributes: {
      ...given.attributes,
      partitions: given.partitions,
      fifo: { contentBasedDeduplication, deduplicationScope: scope ?? "queue" },
      ...Object.fromEntries(
        excludedAttributes({ isFifo, isPartitioned }).map((row) => [row.name, undefined]),
      ),
    },
  });
  const target = earlier.filter((each) => each.endsWith(".fifo") === isFifo)[given.target];
  earlier.push(queue);
  if (target !== undefined)
    await client.setQueueAttributes(queue, { deadLetter: { queue: target, maximumReceives: 3 } });
  for (const [key, { timing, policies, message, standardOnly }] of Object.entries(
    given.schedules,
  )) {
    const options = isFifo ? { groupId: "off" } : standardOnly;
    await client
      .queue(queue)
      .putSchedule(key, { ...timing, ...policies, message: { ...options, ...message } });
  }
  await client.createTopic(queue, {
    attributes: {
      partitions: given.partitions,
      ...(isFifo && { contentBasedDeduplication, deduplicationScope: scope }),
    },
  });
  if (given.subscription !== null)
    await client.topic(queue).subscribe(queue, { ...given.subscription, deadLetterQueue: target });
}

async function definitionsOf(client: ClusterClient): Promise<unknown> {
  const { queues, topics, subscriptions } = await readInventory({
    client,
    signal: new AbortController().signal,
  });
  return {
    queues: queues
      .filter((queue) => !queue.name.includes(".dead"))
      .map((queue) => [
        queue.name,
        queue.attributes,
        queue.schedules.map((each) => ({ ...each, nextRunsMs: [] })),
      ]),
    topics: topics.map((topic) => [topic.name, topic.attributes]),
    subscriptions: new Set(subscriptions),
  };
}

test("an exported file changes nothing in its cluster, and reproduces it in an empty one", async () => {
  const clusters = fc.uniqueArray(entry, { selector: (each) => each.name, maxLength: 4 });
  await fc.assert(
    fc.asyncProperty(clusters, async (entries) => {
      let file = "";
      const start = () =>
        setUp({ readFile: () => Buffer.from(file) }, { now: new Date("2030-06-01T00:00:00Z") });
      const [source, copy] = [start(), start()];
      const client = await source.client();
      const names: string[] = [];
      for (const each of entries) await create(client, each, names);
      const exported = await source.run("export");
      expect(exported).toMatchObject({ code: 0, err: "" });
      file = exported.out;
      const unchanged = expect.stringMatching(/^0 created, 0 updated, 0 deleted/);
      expect(await source.run("apply", "q.yaml", "--prune")).toEqual({
        code: 0,
        out: unchanged,
        err: "",
      });
      expect(await copy.run("apply", "q.yaml")).toMatchObject({ code: 0, err: "" });
      expect(await definitionsOf(await copy.client())).toEqual(await definitionsOf(client));
      for (const line of [source, copy]) await (await line.cluster()).stop();
    }),
    { numRuns: 12 },
  );
});

test("any text that the exporter writes is read back unchanged", () => {
  fc.assert(
    fc.property(fc.oneof(text, fc.string({ minLength: 1, unit: "grapheme" })), (body) => {
      const file = formatYaml({ queues: { q: { schedules: { s: { every: "1h", body } } } } });
      const [queue] = readDeclarations("q.yaml", () => Buffer.from(file)).queues;
      expect(queue?.schedules[0]?.definition.message.body).toBe(body);
    }),
  );
});
