/** The turns of the message groups of a standard queue, which are stored from feature level 10. */
import assert from "node:assert/strict";
import { drain, type Feature, takeOne, textsOf } from "./feature.ts";

/** A group and the messages without a group have been served, so the group with the newest messages comes next. */
export const GROUP_TURNS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    const messagesOf = (groupId: string) =>
      [1, 2].map((n) => ({ body: `${groupId}${n}`, groupId }));
    await queue.sendBatch([{ body: "1" }, { body: "2" }, ...messagesOf("a"), ...messagesOf("b")]);
    for (const expected of ["1", "a1"]) {
      const message = await takeOne(queue);
      assert.equal(message.text, expected);
      await message.ack();
    }
    return [];
  },

  async check({ client, name, isRestored }) {
    const texts = textsOf(await drain(client.queue(name), 4));
    // A restore advances the fencing tokens, so any of these deliveries may be a tenth one, which takes the oldest.
    if (isRestored) assert.ok(texts.indexOf("b1") < 2, `the order is ${texts.join()}`);
    else assert.deepEqual(texts, ["b1", "2", "a2", "b2"]);
  },
};
