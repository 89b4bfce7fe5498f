/** Tests the job control attributes of queues. */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";

const WANTED = {
  retry: { initialMs: 500, factor: 1.15 },
  limit: { inFlight: 3, rate: { count: 7, perMs: 2_000 } },
  groupLimit: { rate: { count: 1, perMs: 60_000 } },
  groupOverrides: { big: { inFlight: 9 }, free: {} },
  maxMessages: 10,
  deadLetterExpired: true,
  strictPriority: true,
};

test("a description has the job attributes with their defaults filled in", async () => {
  const { client } = await startJobCluster(WANTED);
  expect((await client.describeQueue("q")).attributes).toMatchObject({
    ...WANTED,
    retry: { initialMs: 500, maxMs: 3_600_000, factor: 1.15, jitterPercent: 20 },
    limit: { inFlight: 3, rate: { count: 7, perMs: 2_000, burst: expect.any(Number) } },
    groupLimit: { rate: { count: 1, perMs: 60_000, burst: 1 } },
  });
});

test("ensureQueue changes only the job attributes that differ, and null turns them off", async () => {
  const { client } = await startJobCluster();
  const plain = (await client.describeQueue("q")).attributes;
  const ensure = async (attributes: object) =>
    (await client.ensureQueue("q", { attributes })).changed;
  expect(await ensure(WANTED)).toEqual(Object.keys(WANTED));
  expect(await ensure(WANTED)).toEqual([]);
  expect(await ensure({ ...WANTED, limit: { inFlight: 3 } })).toEqual(["limit"]);
  expect(await ensure({ groupOverrides: { added: {} } })).toEqual(["groupOverrides"]);
  const off = Object.fromEntries(Object.keys(WANTED).map((name) => [name, null]));
  expect(await ensure(off)).toEqual(Object.keys(WANTED));
  expect(await ensure(off)).toEqual([]);
  expect(await ensure({ limit: {}, maxMessages: 0, strictPriority: false })).toEqual([]);
  expect((await client.describeQueue("q")).attributes).toEqual(plain);
});

test("invalid job attributes are rejected with an error that names them", async () => {
  const { client } = await startJobCluster();
  const tooMany = Object.fromEntries(Array.from({ length: 1_001 }, (_, at) => [`g${at}`, {}]));
  const cases: [object, string][] = [
    [{ retry: { maxMs: 5 } }, "retry.initialMs"],
    [{ retry: { initialMs: 5, attempts: 3 } }, "set the queue attribute attempts"],
    [{ groupOverrides: { unpaid: { inFlight: 0 } } }, "or omitted for no limit"],
    [{ limit: { inflight: 5 } }, "no option inflight: did you mean inFlight?"],
    [{ limit: 5 }, "limit is 5"],
    [{ groupLimit: { rate: { count: 0 } } }, "groupLimit.rate.count"],
    [{ groupOverrides: { "": {} } }, 'is ""'],
    [{ groupOverrides: tooMany }, "at most 1000"],
    [{ maxMessages: -1 }, "maxMessages"],
  ];
  for (const [attributes, text] of cases) {
    await expect(client.ensureQueue("q", { attributes })).rejects.toMatchObject({
      code: "INVALID_ATTRIBUTE",
      message: expect.stringContaining(text),
    });
  }
});

test("createQueue refuses an attribute that it would not apply", async () => {
  const { client } = await startJobCluster();
  const deadLetter = { queue: "other", maximumReceives: 3, name: "n" };
  for (const attributes of [{ retry: 3 }, { retention: 60_000 }, { deadLetter }]) {
    const created = client.createQueue("n", js({ attributes }));
    await expect(created).rejects.toMatchObject({ code: "INVALID_ATTRIBUTE" });
  }
});
