/**
 * Generates the scenarios for `attempts`, redrives and late renewals. One node could break their rules too, so each
 * step also states its result. A step uses queues of its own, and deletes them again.
 */

import assert from "node:assert/strict";
import type { NewQueueAttributes } from "../../../../../packages/client/src/index.ts";
import { moveTasksOf } from "../../../../../packages/client/src/internal.ts";
import type { Caller } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import { DURATIONS, ROUND_MS } from "../timing.ts";
import type { Generator } from "./choices.ts";
import { inOwnRound } from "./moves.ts";
import { callSqs } from "./sqs-calls.ts";

const [TTL_MS] = DURATIONS.ttl;

/** The generators of scenarios with dead letters. */
export const DEAD_LETTER_GENERATORS = {
  retryIntoSlot: {
    weight: 1,
    needs: ["dead-letters", "slots", "expiry"],
    generate: ({ random }) => [retryIntoSlot(random.shuffle([0, 1, 2]), random.chance(1, 2))],
  },
  redriveOneSource: {
    weight: 1,
    needs: ["dead-letters", "moves"],
    generate: ({ random }) => [redriveOneSource(random.pick(["", ".fifo"]))],
  },
  redriveIntoSlots: {
    weight: 1,
    needs: ["dead-letters", "moves", "slots"],
    generate: ({ random }) => [redriveIntoSlots(random.shuffle([..."abcde"]))],
  },
  lateRenewal: { weight: 1, needs: ["sqs", "delays"], generate: () => [lateRenewal()] },
} satisfies Record<string, Generator>;

/** A step that retries three dead letters of one slot in some order. Only the newest message may remain. */
export function retryIntoSlot(order: readonly number[], sendsNewer: boolean): Step {
  return infallible(callText("retryIntoSlot", order, { sendsNewer }), async (caller) => {
    const { client, deployment } = caller;
    const name = "prices";
    const queue = client.queue(name);
    const options = {
      slot: "s",
      groupId: "g",
      priority: "high",
      ttlMs: TTL_MS,
      keepResultMs: 60_000,
    } as const;
    await caller.sleepUntil(ROUND_MS);
    await create(caller, name, { attempts: 1 });
    const ids: string[] = [];
    for (const body of ["v0", "v1", "v2"]) {
      ids.push((await queue.send({ body, ...options })).messageId);
      await failAll(caller, name);
    }
    // A dead letter outlives its time to live.
    await caller.sleepUntil(ROUND_MS);
    if (sendsNewer) ids.push((await queue.send({ body: "v3", ...options })).messageId);
    if (deployment.layout.hasPartitions) await client.setQueueAttributes(name, { partitions: 3 });
    for (const at of order) assert.equal(await queue.redrive(ids[at] ?? ""), "redriven");
    const { messages } = await client.peekMessages(name, { state: "all" });
    assert.deepEqual(
      messages.map(({ id, groupId, job }) => [id, groupId, job?.slot, job?.priority]),
      [[ids.at(-1), "g", "s", "high"]],
    );
    await caller.sleepUntil(ROUND_MS);
    for (const id of ids)
      assert.equal((await queue.result(id)).status, id === ids.at(-1) ? "expired" : "cancelled");
    await client.deleteQueue(name);
    assert.deepEqual((await client.listQueues({ prefix: name })).queues, []);
  });
}

/** A step that lists and redrives the dead letters of one queue, which shares its dead-letter queue and a group. */
export function redriveOneSource(suffix: string): Step {
  return infallible(callText("redriveOneSource", suffix), async (caller) => {
    const { client } = caller;
    const [shared, ours, theirs] = [`shared${suffix}`, `ours${suffix}`, `theirs${suffix}`];
    const textsIn = async (queue: string, state: "all" | "dead") => {
      const texts = (await client.peekMessages(queue, { state })).messages.map(({ text }) => text);
      return suffix === "" ? texts.sort() : texts;
    };
    await caller.sleepUntil(ROUND_MS);
    await create(caller, shared, {});
    for (const name of [ours, theirs])
      await create(caller, name, { deadLetter: { queue: shared, maximumReceives: 1 } });
    for (const [at, name] of [theirs, ours, theirs, ours].entries()) {
      await client.queue(name).send({ body: `d${at}`, groupId: "g" });
      await failAll(caller, name);
    }
    assert.deepEqual(await textsIn(ours, "dead"), ["d1", "d3"]);
    const [task] = await inOwnRound(
      caller,
      () => client.redrive(ours),
      () => moveTasksOf(client).listMoveTasks(shared),
    );
    assert.deepEqual([task?.status, task?.moved, task?.toMove], ["completed", 2, 2]);
    assert.deepEqual(await textsIn(ours, "all"), ["d1", "d3"]);
    assert.deepEqual(await textsIn(shared, "all"), ["d0", "d2"]);
    assert.deepEqual(await client.listRedrives(theirs), []);
    await assert.rejects(client.deleteQueue(shared), { code: "UNSAFE" });
    const ownPolicy = { deadLetter: { queue: ours, maximumReceives: 1 } };
    await assert.rejects(client.setQueueAttributes(ours, ownPolicy), { code: "INVALID_ATTRIBUTE" });
    for (const name of [ours, theirs, shared]) await client.deleteQueue(name);
  });
}

/** A step that redrives one dead letter of each slot to another queue, in which the slots "a" and "b" are occupied. */
export function redriveIntoSlots(slots: readonly string[]): Step {
  return infallible(callText("redriveIntoSlots", slots), async (caller) => {
    const { client } = caller;
    const [dead, source, destination] = ["slots-dead", "slots-source", "slots-destination"];
    await caller.sleepUntil(ROUND_MS);
    for (const name of [dead, destination]) await create(caller, name, {});
    await create(caller, source, { deadLetter: { queue: dead, maximumReceives: 1 } });
    await client.queue(source).sendBatch(slots.map((slot) => ({ body: slot, slot })));
    await client.queue(destination).sendBatch(["a", "b"].map((slot) => ({ body: "kept", slot })));
    await failAll(caller, source);
    const [task] = await inOwnRound(
      caller,
      () => moveTasksOf(client).startMoveTask(dead, { destination }),
      () => moveTasksOf(client).listMoveTasks(dead),
    );
    assert.deepEqual(
      [task?.status, task?.moved, task?.skipped],
      ["completed", slots.length - 2, 2],
    );
    const { messages } = await client.peekMessages(dead, { state: "all" });
    assert.deepEqual(messages.map(({ text }) => text).sort(), ["a", "b"]);
    for (const name of [source, destination, dead]) await client.deleteQueue(name);
  });
}

/** A step that renews an expired lease through SQS while the retry policy delays its message. */
export function lateRenewal(): Step {
  return infallible(callText("lateRenewal"), async (caller) => {
    const { client } = caller;
    const name = "late";
    await create(caller, name, { retry: { initialMs: 60_000 } });
    await client.queue(name).send("slow");
    const [message] = await caller.receive(name, { visibilityTimeoutMs: DURATIONS.lease[0] });
    await caller.sleepUntil(ROUND_MS);
    const renewal = {
      QueueUrl: name,
      ReceiptHandle: message?.receiptHandle,
      VisibilityTimeout: 30,
    };
    await callSqs(caller, "ChangeMessageVisibility", renewal);
    assert.equal((await client.describeQueue(name)).inFlight, 1);
    await client.deleteQueue(name);
  });
}

/** Creates a queue, which has two partitions if the layout uses them. */
export async function create(
  { client, deployment }: Caller,
  name: string,
  given: NewQueueAttributes,
): Promise<void> {
  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
  const partitions = deployment.layout.hasPartitions ? 2 : 1;
  await client.createQueue(name, {
    attributes: { ...given, partitions, ...(name.endsWith(".fifo") && { fifo }) },
  });
}

/** Fails every available message until none is left. */
export async function failAll(caller: Caller, name: string): Promise<void> {
  for (;;) {
    const [message] = await caller.receive(name, { maxMessages: 1, waitMs: 0 });
    if (message === undefined) return;
    await message.release({ error: "failed" });
  }
}

/** An ordinary step reports a refusal as its result, which could be equal on all layouts. */
export function infallible(text: string, run: (caller: Caller) => Promise<void>): Step {
  return step(text, (caller) =>
    run(caller).catch((cause: unknown) => {
      throw new Error(`${text} failed`, { cause });
    }),
  );
}
