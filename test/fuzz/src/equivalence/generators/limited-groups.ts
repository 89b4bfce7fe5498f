/** Generates a scenario in a queue of its own, which checks that limited message groups hide no other message. */
import assert from "node:assert/strict";
import type { Caller } from "../caller.ts";
import { callText, step } from "../step.ts";
import type { Generator } from "./choices.ts";

const DAILY = { rate: { count: 1, perMs: 86_400_000 } };

/** A short poll finds the one free group, and each change of a limit frees exactly the groups that it concerns. */
export const LIMITED_GROUPS: Generator = {
  weight: 1,
  generate({ random }) {
    const queue = random.pick(["limited", "limited.fifo"]);
    const count = random.between(2, 8);
    const run = (caller: Caller) => receiveAroundLimits(caller, queue, count);
    return [step(callText("receiveAroundLimits", queue, count), run)];
  },
};

async function receiveAroundLimits(caller: Caller, name: string, count: number) {
  const { client, deployment } = caller;
  const fifo = name.endsWith(".fifo");
  const layout = deployment.layout.hasPartitions && { partitions: 2 };
  await client.createQueue(name, {
    attributes: {
      groupLimit: DAILY,
      ...(fifo && {
        fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: false },
      }),
      ...layout,
    },
  });
  caller.limitedQueues.add(name);
  const queue = client.queue(name);
  const send = (groups: readonly string[], body: string) =>
    queue.sendBatch(
      groups.map((groupId) => ({
        body,
        groupId,
        ...(fifo && { key: body + groupId }),
      })),
    );
  const work = async (): Promise<string[]> => {
    const messages = await caller.receive(name, { maxMessages: 100 });
    if (messages.length === 0) return [];
    await queue.tombstone(messages);
    return [...messages.map(({ groupId = "" }) => groupId), ...(await work())].sort();
  };
  const limited = Array.from({ length: count }, (_, at) => `g${at}`);
  await send(limited, "first");
  assert.deepEqual(await work(), limited);
  await send([...limited, "free"], "second");
  assert.deepEqual(await work(), ["free"]);
  await client.setQueueAttributes(name, { groupOverrides: { g0: {} } });
  assert.deepEqual(await work(), ["g0"]);
  await client.setQueueAttributes(name, { groupLimit: null });
  assert.deepEqual(await work(), limited.slice(1));
  await client.deleteQueue(name);
}
