/** Tests on every layout that a message from another queue never cancels a dead letter of unknown relative age. */

import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { moveTasksOf } from "../../../../packages/client/src/internal.ts";
import type { Caller } from "./caller.ts";
import { create, failAll, infallible } from "./generators/dead-letters.ts";
import { inOwnRound } from "./generators/moves.ts";
import { checkOnClusters, recordProgram } from "./program.ts";
import { formatFinding } from "./shrink.ts";
import { ROUND_MS } from "./timing.ts";

test.each([
  ["old", "new"],
  ["new", "old"],
])("one redrive keeps both dead letters of a slot, from %s and then %s", async (...sources) => {
  const finding = await onEveryLayout(async (caller) => {
    for (const source of sources) await deadLetter(caller, source);
    assert.deepEqual(await move(caller, "dead", "new"), { moved: 1, skipped: 1 });
    // A standard queue has no order, so either message may have taken the slot.
    const texts = [...(await textsIn(caller, "new")), ...(await textsIn(caller, "dead"))];
    assert.deepEqual(texts.sort(), ["from new", "from old"]);
  });
  expect(finding).toBeUndefined();
});

test.each(["moved", "imported"])(
  "a dead letter waits while the %s job has its slot",
  async (how) => {
    const finding = await onEveryLayout(async (caller) => {
      const { client } = caller;
      const message = { body: "from old", slot: "s" };
      await client.queue("old").send(message);
      const id = await deadLetter(caller, "new");
      const imported = { importId: "i", message, order: { source: 0, sequence: 1 } };
      if (how === "moved") await move(caller, "old", "new");
      else await client.importMessages("new", [imported]);

      await assert.rejects(client.queue("new").redrive(id), /slot of the message is occupied/);
      assert.deepEqual(await move(caller, "dead"), { moved: 0, skipped: 1 });
      assert.deepEqual(await textsIn(caller, "new"), ["from old"]);

      await client.queue("new").cancel({ slot: "s" });
      assert.deepEqual(await move(caller, "dead"), { moved: 1, skipped: 0 });
      assert.deepEqual(await textsIn(caller, "new"), ["from new"]);
    });
    expect(finding).toBeUndefined();
  },
);

test("a moved job that has failed still cancels no earlier dead letter", async () => {
  const finding = await onEveryLayout(async (caller) => {
    const queue = caller.client.queue("new");
    const { messageId: moved } = await caller.client
      .queue("old")
      .send({ body: "from old", slot: "s" });
    const own = await deadLetter(caller, "new");
    await move(caller, "old", "new");
    for (const [first, second] of [
      [moved, own],
      [own, moved],
    ] as const) {
      await failAll(caller, "new");
      await queue.redrive(first);
      await assert.rejects(queue.redrive(second), /slot of the message is occupied/);
    }
  });
  expect(finding).toBeUndefined();
});

test("a send after the arrival of a moved job cancels its dead letter", async () => {
  const finding = await onEveryLayout(async (caller) => {
    const queue = caller.client.queue("new");
    const { messageId } = await caller.client.queue("old").send({ body: "from old", slot: "s" });
    await move(caller, "old", "new");
    await failAll(caller, "new");
    await queue.send({ body: "later", slot: "s" });
    await queue.redrive(messageId);
    assert.deepEqual(await textsIn(caller, "new"), ["later"]);
    assert.deepEqual(await textsIn(caller, "dead"), []);
  });
  expect(finding).toBeUndefined();
});

/** Runs a scenario with the queues "old" and "new", which share the queue "dead". Returns the first difference. */
async function onEveryLayout(run: (caller: Caller) => Promise<void>): Promise<string | undefined> {
  const step = infallible("the scenario", async (caller) => {
    await create(caller, "dead", {});
    for (const name of ["old", "new"])
      await create(caller, name, { deadLetter: { queue: "dead", maximumReceives: 1 } });
    await run(caller);
  });
  const program = await recordProgram({ seed: 1, without: [] }, [{ step, node: 1, slowNode: 2 }]);
  const finding = await checkOnClusters(program);
  return finding && formatFinding(finding);
}

async function deadLetter(caller: Caller, queue: string): Promise<string> {
  const { messageId } = await caller.client.queue(queue).send({ body: `from ${queue}`, slot: "s" });
  await failAll(caller, queue);
  await caller.sleepUntil(ROUND_MS);
  return messageId;
}

async function move(caller: Caller, from: string, destination?: string) {
  const [task] = await inOwnRound(
    caller,
    () =>
      moveTasksOf(caller.client).startMoveTask(
        from,
        destination === undefined ? {} : { destination },
      ),
    () => moveTasksOf(caller.client).listMoveTasks(from),
  );
  return { moved: task?.moved, skipped: task?.skipped ?? 0 };
}

async function textsIn({ client }: Caller, queue: string): Promise<string[]> {
  const { messages } = await client.peekMessages(queue, { state: "all" });
  return messages.map(({ text = "" }) => text);
}
