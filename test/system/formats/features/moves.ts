/** Defines the state of imports and move tasks that the fixtures hold from feature level 8. */
import assert from "node:assert/strict";
import type { ImportedMessage } from "@kqueuey/client";
import { latestMoveTask, startMoveTask } from "../../harness/move-tasks.ts";
import { until } from "../../harness/until.ts";
import { drain, type Feature, textsOf } from "./feature.ts";

const SOURCE = 7;
const KEYED: ImportedMessage = { importId: "keyed", message: { body: "keyed", key: "k" } };

/** An imported message with a key, one with an order in its slot, and the export lock of their queue. */
export const IMPORTS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const [keyed] = await client.importMessages(name, [KEYED, inSlot("stored", SOURCE, 5)]);
    await client.importMessages(name, [inSlot("refused", SOURCE, 3)]);
    await client.lockExport(name, "", "holder");
    return [keyed?.id ?? ""];
  },

  async check({ client, name, notes: [id], isRestored }) {
    assert.equal(await client.lockExport(name, "", "other"), "holder");
    const late = [KEYED, inSlot("unrelated", SOURCE + 1, 6)];
    assert.deepEqual(await client.importMessages(name, late), [
      { outcome: "duplicate", id },
      { outcome: "conflict", id: undefined },
    ]);
    assert.equal(await client.queue(name).cancel({ key: "k" }), "cancelled");
    const [stored] = (await client.exportMessages(name)).messages;
    assert.equal(stored?.order?.sequence, 5);
    // A restored cluster gets a new identity, which changes the source of every order.
    if (isRestored) return;
    const [older] = await client.importMessages(name, [inSlot("older", SOURCE, 4)]);
    assert.equal(older?.outcome, "superseded");
    await client.importMessages(name, [inSlot("newer", SOURCE, 6)]);
    assert.deepEqual(textsOf(await drain(client.queue(name), 1)), ["newer"]);
  },
};

/** A move task that has moved one message, and has skipped another whose slot in the destination is occupied. */
export const SKIPPED_MOVE: Feature = {
  async write({ client, url, name }) {
    const destination = `${name}-target`;
    await client.createQueue(name);
    await client.createQueue(destination);
    await client.queue(destination).send({ body: "occupant", slot: "a" });
    await client.queue(name).send({ body: "skipped", slot: "a" });
    await client.queue(name).send({ body: "moved", slot: "b" });
    await startMoveTask(url, name, destination);
    await until(async () => (await latestMoveTask(url, name)).status === "completed", {
      what: "the move task to complete",
    });
    return [];
  },

  async check({ client, url, name }) {
    assert.deepEqual(await latestMoveTask(url, name), {
      status: "completed",
      moved: 1,
      skipped: 1,
    });
    assert.deepEqual(textsOf(await drain(client.queue(name), 1)), ["skipped"]);
    const arrived = await drain(client.queue(`${name}-target`), 2);
    assert.deepEqual(textsOf(arrived), ["occupant", "moved"]);
  },
};

function inSlot(body: string, source: number, sequence: number): ImportedMessage {
  return { importId: body, message: { body, slot: "s" }, order: { source, sequence } };
}
