/** Tests how the client and the cluster validate costs, and rates in costs. */
import { expect, onTestFinished, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { withWelcome } from "../../test/older-transport.ts";
import { js } from "../../test/untyped.ts";
import { createClient } from "../index.ts";

const NO_UNIT = { count: 900_000, perMs: 60_000, burst: 750 };
const IN_COSTS = { ...NO_UNIT, unit: "cost" } as const;

test("a rate without a unit, as a client of 2.0.0 writes it back, cannot replace a rate in costs", async () => {
  const limit = { rate: IN_COSTS };
  const attributes = { limit, groupLimit: limit, groupOverrides: { acme: limit } };
  const { client } = await startJobCluster(attributes);
  const lifted = { rate: NO_UNIT };
  for (const call of [
    () => client.setQueueAttributes("q", { limit: lifted }),
    () => client.setQueueAttributes("q", { groupLimit: lifted }),
    () => client.setQueueAttributes("q", { groupOverrides: { acme: lifted } }),
    () => client.setQueueAttributes("q", { groupOverrides: { acme: limit, other: lifted } }),
    () => client.ensureQueue("q", { attributes: { limit: lifted } }),
    () => client.setGroupLimit("q", "other", lifted),
  ])
    await expect(call()).rejects.toThrow("has no unit, but would replace a rate in costs");
  const creation = client.createQueue("q", { attributes: { limit: lifted } });
  await expect(creation).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
  expect((await client.describeQueue("q")).attributes).toMatchObject(attributes);
  expect(await client.ensureQueue("q", { attributes })).toMatchObject({ changed: [] });

  const stated = { limit: { rate: { ...NO_UNIT, unit: "deliveries" } } } as const;
  for (const changed of [["limit"], []])
    expect(await client.ensureQueue("q", { attributes: stated })).toMatchObject({ changed });
  expect((await client.describeQueue("q")).attributes.limit).toEqual(lifted);
});

test("a rate in costs may be 1,000 times as high as a rate of deliveries", async () => {
  const { client, queue } = await startJobCluster();
  const set = (rate: object) => client.setQueueAttributes("q", js({ limit: { rate } }));
  const highest = { count: 1_000_000_000, perMs: 10_000, burst: 1_000_000_000, unit: "cost" };
  await set(highest);
  expect((await client.describeQueue("q")).attributes.limit).toEqual({ rate: highest });
  for (const change of [
    { count: 1_000_000_001, perMs: 60_000 },
    { perMs: 9_999 },
    { burst: 1_000_000_001 },
    { unit: "deliveries" },
    { count: 5, burst: 5, unit: "tokens" },
  ])
    await expect(set({ ...highest, ...change })).rejects.toMatchObject({
      code: "INVALID_ATTRIBUTE",
    });
  for (const cost of [0, 1.5, 1_000_001])
    await expect(queue.send({ body: "x", cost })).rejects.toThrow("cost is");
});

test("neither a cost nor a rate in costs is sent to a node of release 2.0.0, which would ignore it", async () => {
  const { kq } = await startJobCluster();
  const transport = withWelcome(kq.transport, { protocolVersion: 24 });
  const client = createClient({ endpoints: kq.endpoints, transport });
  onTestFinished(() => client.close());
  const [queue, message, limit] = [client.queue("q"), { body: "x", cost: 2 }, { rate: IN_COSTS }];
  const sends = await Promise.allSettled(
    [2, 1, 2, 1].map((cost) => queue.send({ body: "x", cost })),
  );
  expect(sends.map(({ status }) => status === "fulfilled")).toEqual([false, true, false, true]);
  const receipts = (await queue.receive({ maxMessages: 2 })).map((each) => each.receiptHandle);
  const complete = (receipt = "") =>
    queue.complete(receipt, { send: [{ queue: "other", message }] });
  await client.createTopic("t");
  const results = await Promise.allSettled([
    queue.send(message),
    client.topic("t").publish(message),
    ...receipts.map(complete),
    queue.putSchedule("s", { everyMs: 1_000, message }),
    client.importMessages("q", [{ importId: "a", message }]),
    client.createQueue("new", { attributes: { limit } }),
    client.setQueueAttributes("q", { groupLimit: limit }),
    client.setQueueAttributes("q", { groupOverrides: { acme: limit } }),
  ]);
  const reason = { code: "UNSUPPORTED", details: { feature: "costs" } };
  expect(results).toMatchObject(Array.from({ length: 9 }, () => ({ reason })));
});
