/** Tests the client's calls that pause message groups and change their limits. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { js } from "../../test/untyped.ts";
import { createClient } from "../client.ts";
import { createTestCluster, type TestClusterOptions } from "../testing/index.ts";

async function start(options: TestClusterOptions = {}) {
  const cluster = createTestCluster(options);
  const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
  onTestFinished(() => client.close());
  await client.createQueue("q", { attributes: { groupLimit: { inFlight: 2 } } });
  const overrides = async () => (await client.describeQueue("q")).attributes.groupOverrides;
  return { client, overrides };
}

test("a paused group delivers nothing until it is resumed", async () => {
  const { client } = await start();
  await client.pauseGroup("q", "acme");
  await client.queue("q").send({ body: "job", groupId: "acme" });
  expect(await client.queue("q").receive({ waitMs: 0 })).toEqual([]);
  expect((await client.describeQueue("q")).pausedGroups).toBe(1);
  await client.resumeGroup("q", "acme");
  expect(await client.queue("q").receive({ waitMs: 0 })).toHaveLength(1);
});

test("setGroupLimit keeps an omitted part, and null removes a part or the override", async () => {
  const { client, overrides } = await start();
  const rate = { count: 5, perMs: 1_000, burst: 1 };
  await client.setGroupLimit("q", "acme", { rate: { count: 5 } });
  expect(await overrides()).toEqual({ acme: { inFlight: 2, rate } });
  await client.setGroupLimit("q", "acme", { inFlight: null });
  expect(await overrides()).toEqual({ acme: { rate } });
  await client.setGroupLimit("q", "acme", null);
  expect(await overrides()).toBeUndefined();
});

test.each([
  [{ inFlight: 0 }, "use pauseGroup"],
  [{}, "an object with inFlight or rate"],
  [undefined, "an object with inFlight or rate"],
  [{ concurrency: 5 }, "concurrency"],
  [{ rate: { count: 0 } }, "limit.rate.count"],
])("setGroupLimit refuses %j", async (limit, text) => {
  const { client } = await start();
  await expect(client.setGroupLimit("q", "acme", js(limit))).rejects.toThrow(text);
});

test("concurrent ensureQueue calls for different groups all take effect, with complete entries", async () => {
  const { client, overrides } = await start();
  const wanted = { a: { inFlight: 20 }, b: {}, c: { inFlight: 3 } };
  const calls = Object.entries(wanted).map(([group, limit]) =>
    client.ensureQueue("q", { attributes: { groupOverrides: { [group]: limit } } }),
  );
  await Promise.all(calls);
  expect(await overrides()).toEqual(wanted);
});

test("ensureQueue merges the overrides itself if the cluster cannot", async () => {
  const error = new KQueueyError("UNSUPPORTED", "this call requires feature level 11");
  const { client, overrides } = await start({
    intercept: ({ method }) => (method === "setGroupLimits" ? error : "answer"),
  });
  await expect(client.setGroupLimit("q", "a", null)).rejects.toMatchObject({ code: error.code });
  for (const group of ["a", "b"])
    await client.ensureQueue("q", { attributes: { groupOverrides: { [group]: { inFlight: 1 } } } });
  expect(await overrides()).toEqual({ a: { inFlight: 1 }, b: { inFlight: 1 } });
});

test("a group named __proto__ gets its limit", async () => {
  const { client } = await start();
  await client.setGroupLimit("q", "__proto__", { inFlight: 1 });
  await client.queue("q").sendBatch(["a", "b"].map((body) => ({ body, groupId: "__proto__" })));
  expect(await client.queue("q").receive({ maxMessages: 2 })).toHaveLength(1);
});
