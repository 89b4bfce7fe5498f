/** Tests the listing of message groups, and the restrictions that a peek reports. */
import { describe, expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { QUEUE_KINDS } from "../../test/queue-kinds.ts";

const HOUR_MS = 3_600_000;
const ABOUT_AN_HOUR: unknown = expect.closeTo(HOUR_MS, -5);

describe.each(QUEUE_KINDS)("a %s queue", (kind) => {
  /** Returns a queue in which the group "held" has one message, and is on hold. */
  async function start() {
    const { client } = await startJobCluster({}, { nodes: kind === "partitioned" ? 3 : 1 });
    const name = kind === "FIFO" ? "jobs.fifo" : "jobs";
    const partitions = kind === "partitioned" && { partitions: 2 };
    await client.createQueue(name, { attributes: { groupLimit: { inFlight: 9 }, ...partitions } });
    const queue = client.queue(name);
    let sent = 0;
    const send = (groups: readonly string[]) =>
      queue.sendBatch(groups.map((groupId) => ({ body: groupId, groupId, key: `${sent++}` })));
    await send(["held"]);
    const [message] = await queue.receive({ waitMs: 0 });
    await message?.release({ holdGroupMs: HOUR_MS });
    return { client, name, send };
  }

  test("lists paused, held and limited groups first, and then the largest", async () => {
    const { client, name, send } = await start();
    await send(["large", "large", "large", "small", "limited", "paused"]);
    await client.pauseGroup(name, "paused");
    await client.pauseGroup(name, "empty");
    await client.setGroupLimit(name, "limited", { inFlight: 2 });
    const idle = { inFlight: 0, isPaused: false };
    const paused = { inFlight: 0, isPaused: true, limitedBy: "pause" };
    expect(await client.listGroups(name)).toEqual({
      groups: [
        { groupId: "paused", messages: 1, ...paused },
        { groupId: "empty", messages: 0, ...paused },
        { groupId: "held", messages: 1, limitedBy: "hold", remainingMs: ABOUT_AN_HOUR, ...idle },
        { groupId: "limited", messages: 1, limit: { inFlight: 2 }, ...idle },
        { groupId: "large", messages: 3, ...idle },
        { groupId: "small", messages: 1, ...idle },
      ],
      hasMore: false,
    });
    const { messages } = await client.peekMessages(name, { state: "available" });
    expect(Object.fromEntries(messages.map((each) => [each.text, each.restriction]))).toEqual({
      held: { reason: "group_held", remainingMs: ABOUT_AN_HOUR },
      paused: { reason: "group_paused" },
    });
  });

  test("keeps a small held group among 1,000, and finds an empty one by its name", async () => {
    const { client, name, send } = await start();
    await send(Array.from({ length: 2_100 }, (_, at) => `g${at % 1_050}`));
    const { groups, hasMore } = await client.listGroups(name);
    expect([groups.length, groups[0]?.groupId, hasMore]).toEqual([1_000, "held", true]);
    await client.purgeQueue(name);
    expect((await client.listGroups(name, { groupId: "held" })).groups).toMatchObject([
      { messages: 0, limitedBy: "hold" },
    ]);
    expect((await client.listGroups(name, { groupId: "g1" })).groups).toEqual([]);
    for (const groupId of ["", "held\n"])
      await expect(client.listGroups(name, { groupId })).rejects.toThrow("1 to 128 characters");
  });
});
