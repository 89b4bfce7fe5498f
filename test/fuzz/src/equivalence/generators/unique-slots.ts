/**
 * Generates the scenarios for unique sends. One node could break their rules too, so each step also states its result.
 * A step uses queues of its own, and deletes them again.
 */

import assert from "node:assert/strict";
import { must } from "@kqueuey/base";
import { moveTasksOf } from "../../../../../packages/client/src/internal.ts";
import type { Caller } from "../caller.ts";
import { callText, type Step } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import type { Generator } from "./choices.ts";
import { create, failAll, infallible } from "./dead-letters.ts";
import { exportAll } from "./exports.ts";
import { inOwnRound } from "./moves.ts";

const NAME = "unique";
const UNIQUE = { slot: "s", replace: false, keepResultMs: 60_000 } as const;

/** A job queues its own successor, whose id a second follow-up and later sends then duplicate. */
const SUCCESSOR = scenario("uniqueSuccessor", async (caller) => {
  const queue = caller.queue(NAME);
  await queue.send({ body: "first", ...UNIQUE });
  const [first] = await caller.receive(NAME, {});
  await repartition(caller);
  const send = ["second", "dropped"].map((body) => ({ queue: NAME, message: { body, ...UNIQUE } }));
  await queue.complete(must(first, "the first job"), { result: 1, send });
  assert.deepEqual(await textsIn(caller, NAME), ["second"]);
  const second = must((await caller.receive(NAME, {}))[0], "the successor");
  const { messageId, duplicate } = await queue.send({ body: "dropped", ...UNIQUE });
  assert.deepEqual([messageId, duplicate], [second.id, true]);
  const running = await queue.result({ slot: "s" });
  assert.deepEqual([running.messageId, running.status], [second.id, "running"]);
  await queue.complete(second, { result: 2 });
  assert.equal((await queue.result(messageId)).data, 2);
  assert.equal((await queue.result({ slot: "s" })).data, 2);
});

/** A duplicate with a key remains one after the slot has become free. */
const KEYED_DUPLICATE = scenario("uniqueWithKey", async (caller) => {
  const queue = caller.queue(NAME);
  const { messageId } = await queue.send({ body: "first", ...UNIQUE });
  const keyed = { body: "dropped", key: "k", ...UNIQUE };
  assert.equal((await queue.send(keyed)).messageId, messageId);
  await queue.tombstone(await caller.receive(NAME, {}));
  await repartition(caller);
  assert.equal((await queue.send(keyed)).messageId, messageId);
  await queue.send({ body: "next", key: "other", ...UNIQUE });
  assert.deepEqual(await textsIn(caller, NAME), ["next"]);
});

/** A dead letter frees its slot, and returns only while that slot is free. */
const REDRIVE = scenario("uniqueRedrive", async (caller) => {
  const { client } = caller;
  const queue = caller.queue(NAME);
  const dead = `${NAME}.dead`;
  const { messageId } = await queue.send({ body: "collides", ...UNIQUE });
  await queue.send({ ...UNIQUE, body: "returns", slot: "other" });
  await failAll(caller, NAME);
  await queue.send({ body: "kept", ...UNIQUE });
  await repartition(caller);
  assert.notEqual(await queue.redrive(messageId).catch(() => "refused"), "redriven");
  const [task] = await inOwnRound(
    caller,
    () => client.redrive(NAME),
    () => moveTasksOf(client).listMoveTasks(dead),
  );
  assert.deepEqual([task?.status, task?.moved, task?.skipped], ["completed", 1, 1]);
  assert.deepEqual(await textsIn(caller, NAME), ["kept", "returns"]);
  assert.deepEqual(await textsIn(caller, dead), ["collides"]);
  await queue.cancel({ slot: "s" });
  assert.equal(await queue.redrive(messageId), "redriven");
  assert.equal((await queue.send({ body: "dropped", ...UNIQUE })).messageId, messageId);
});

/** A mover's import of a unique job is a conflict for as long as the slot is occupied. */
const MOVE = scenario("uniqueMove", async (caller) => {
  const queue = caller.queue(NAME);
  await queue.send({ body: "moved", ...UNIQUE });
  const { message, order, handle } = must((await exportAll(caller, NAME))[0], "the exported job");
  await caller.client.removeMessages(NAME, [handle]);
  await queue.send({ body: "kept", slot: "s" });
  await repartition(caller);
  const store = async () =>
    (await caller.client.importMessages(NAME, [{ importId: "i", message, order }]))[0];
  assert.equal((await store())?.outcome, "conflict");
  assert.deepEqual(await textsIn(caller, NAME), ["kept"]);
  await queue.cancel({ slot: "s" });
  await store();
  assert.deepEqual(await textsIn(caller, NAME), ["moved"]);
});

/** All scenarios. */
export const UNIQUE_SCENARIOS: readonly Step[] = [SUCCESSOR, KEYED_DUPLICATE, REDRIVE, MOVE];

/** Picks one of the scenarios. */
export const UNIQUE_SLOTS: Generator = {
  weight: 3,
  needs: ["unique-slots"],
  generate: ({ random }) => [random.pick(UNIQUE_SCENARIOS)],
};

function scenario(name: string, run: (caller: Caller) => Promise<void>): Step {
  return infallible(callText(name), async (caller) => {
    await caller.sleepUntil(ROUND_MS);
    await create(caller, NAME, { attempts: 1 });
    await run(caller);
    await caller.client.deleteQueue(NAME);
  });
}

async function repartition({ client, deployment }: Caller): Promise<void> {
  if (deployment.layout.hasPartitions) await client.setQueueAttributes(NAME, { partitions: 3 });
}

async function textsIn({ client }: Caller, queue: string): Promise<string[]> {
  const { messages } = await client.peekMessages(queue, { state: "all" });
  return messages.map(({ text = "" }) => text).sort();
}
