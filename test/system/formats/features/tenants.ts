/** Defines the state of tenant controls and costs that the fixtures hold from feature level 11. */
import assert from "node:assert/strict";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

/** A paused group, a group with its own limit, a job that waits behind a hold, and a group whose hold was lifted. */
export const TENANTS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    for (const groupId of ["held", "resumed"]) {
      await queue.send({ body: groupId, groupId });
      const message = await takeOne(queue);
      await message.release({ postpone: true, delayMs: DAY_MS, holdGroupMs: DAY_MS });
    }
    await client.resumeGroup(name, "resumed");
    await client.pauseGroup(name, "paused");
    await client.setGroupLimit(name, "limited", { inFlight: 2 });
    await queue.send({ body: "paused", groupId: "paused" });
    return [];
  },

  async check({ client, name }) {
    const queue = client.queue(name);
    const { groups } = await client.listGroups(name);
    assert.equal(groups.find(({ groupId }) => groupId === "limited")?.limit?.inFlight, 2);
    assert.deepEqual(textsOf(await drain(queue, 1)), ["resumed"]);
    for (const groupId of ["paused", "held"]) {
      await client.resumeGroup(name, groupId);
      assert.deepEqual(textsOf(await drain(queue, 1)), [groupId]);
    }
  },
};

/** A group that is in debt under a rate in costs, and a waiting message with a cost. */
export const COSTS: Feature = {
  async write({ client, name }) {
    const rate = { count: 1, perMs: 1_000, unit: "cost" } as const;
    await client.createQueue(name, { attributes: { groupLimit: { rate } } });
    const queue = client.queue(name);
    await queue.sendBatch([80_000, 7].map((cost) => ({ body: "job", groupId: "a", cost })));
    await (await takeOne(queue)).ack();
    return [];
  },

  async check({ client, name }) {
    const [group] = (await client.listGroups(name)).groups;
    assert.equal(group?.limitedBy, "rate");
    const remainingMs = group.remainingMs ?? 0;
    assert.ok(remainingMs > DAY_MS / 2, `the debt ends in ${remainingMs} ms`);
    const [waiting] = (await client.peekMessages(name, { state: "all" })).messages;
    const { job } = await client.explainMessage(name, waiting?.id ?? "");
    assert.equal(job?.cost, 7);
    await client.resumeGroup(name, "a");
    await drain(client.queue(name), 1);
  },
};
