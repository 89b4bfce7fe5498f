/** Tests the timeouts and durations of tombstones, extensions and releases. Each call waits for its own timeout. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import type { Message } from "../api/types.ts";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";

async function start(count: number) {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("jobs");
  const jobs = client.queue("jobs");
  await jobs.sendBatch(Array.from({ length: count }, (_, i) => `${i}`));
  const messages = await jobs.receive({ maxMessages: count, visibilityTimeoutMs: 3_600_000 });
  const ended: string[] = [];
  const note = (name: string, call: Promise<unknown>): void => {
    const record = (outcome: unknown): void => {
      const text = KQueueyError.is(outcome) ? outcome.code : String(outcome);
      ended.push(`${name} ${text} ${transport.timers.nowMs() - sinceMs}`);
    };
    call.then(record, record);
  };
  const sinceMs = transport.timers.nowMs();
  return { cluster, client, jobs, messages, ended, note };
}

test.each<[string, (message: Message, timeoutMs: number) => Promise<boolean>]>([
  ["ack", (message, timeoutMs) => message.ack({ timeoutMs })],
  ["release", (message, timeoutMs) => message.release({ timeoutMs })],
  ["extend", (message, timeoutMs) => message.extend(60_000, { timeoutMs })],
])(
  "during an outage, each %s call waits for its own timeout, whatever the timeouts of concurrent calls",
  async (_, act) => {
    const { cluster, messages, ended, note } = await start(3);
    cluster.elect(undefined);
    const [long, short, standard] = messages;
    if (long !== undefined) note("long", act(long, 120_000));
    if (short !== undefined) note("short", act(short, 5_000));
    if (standard !== undefined) note("default", standard.ack());
    await cluster.advance(60_000);
    expect(ended).toEqual(["short DEADLINE_EXCEEDED 5000", "default UNAVAILABLE 30000"]);
    cluster.elect(1);
    await cluster.advance(5_000);
    expect(ended.at(-1)).toMatch(/^long true /);
  },
);

test("acknowledgements that are queued during an outage fail within the default timeout", async () => {
  const { cluster, jobs, messages, ended, note } = await start(20);
  cluster.elect(undefined);
  const acks = messages.slice(0, 10);
  for (const message of acks) {
    note("ack", message.ack());
    await cluster.advance(100);
  }
  note("list", jobs.tombstone(messages.slice(10)));
  await cluster.advance(31_000);
  expect(ended).toHaveLength(11);
});

test("close() finishes within a minute even if an ack has no timeout", async () => {
  const { cluster, client, messages, ended, note } = await start(1);
  cluster.elect(undefined);
  for (const message of messages) {
    note("ack", message.ack({ timeoutMs: Number.POSITIVE_INFINITY }));
  }
  await cluster.settle();
  note("close", client.close());
  await cluster.advance(61_000);
  expect(ended).toEqual(["close undefined 60000", "ack CANCELLED 60000"]);
});

test("an extension and a release succeed when their duration has a fraction of a millisecond", async () => {
  const { client, jobs, messages } = await start(1);
  expect(await jobs.extend(messages, 60_000.5)).toEqual([{ outcome: "effective" }]);
  expect(await jobs.release(messages, { delayMs: 0.5 })).toEqual([{ outcome: "effective" }]);
  await client.close();
});
