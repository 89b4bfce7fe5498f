/** Tests that the result of a send reports the messages that replaced another in its slot. */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";

test.each([1, 3])(
  "sends to %i partitions report slot replacements, also if their responses are lost",
  async (partitions) => {
    const faults = { seed: 1, lostResponses: 2, lateFrames: 0, deadLeaders: 0 };
    const { queue } = await startJobCluster({ partitions }, { nodes: 3, faults });
    const messages = Array.from("abcdefgaha", (slot) => ({ body: "x", slot }));
    const { sent, replaced, ids = [] } = await queue.sendBatch(messages, { ids: true });
    expect([sent, replaced]).toEqual([10, 2]);
    expect(ids.flatMap((each, at) => (each?.replaced === true ? at : []))).toEqual([7, 9]);
    for (let round = 0; round < 4; round++)
      expect((await queue.sendBatch(messages)).replaced).toBe(10);

    const keyed = { body: "x", slot: "a", key: "once" };
    expect(await queue.sendBatch([keyed, keyed])).toMatchObject({ replaced: 1, duplicates: 1 });
    expect(await queue.send({ body: "x", slot: "new" })).not.toHaveProperty("replaced");
    expect(await queue.send({ body: "x", slot: "new" })).toMatchObject({ replaced: true });
  },
);
