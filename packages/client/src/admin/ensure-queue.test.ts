/** Tests that `ensureQueue` creates and updates queues idempotently. */
import { expect, onTestFinished, test } from "vitest";
import { js } from "../../test/untyped.ts";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";

function start() {
  const cluster = createTestCluster();
  const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
  onTestFinished(() => client.close());
  return client;
}

test("ensureQueue creates a queue, changes attributes that differ, and otherwise does nothing", async () => {
  const client = start();
  await client.createQueue("dead");
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  const attributes = { visibilityTimeoutMs: 60_000, deadLetter };
  expect(await client.ensureQueue("q", { attributes })).toEqual({ created: true, changed: [] });
  expect(await client.ensureQueue("q", { attributes })).toEqual({ created: false, changed: [] });
  expect(await client.ensureQueue("q")).toEqual({ created: false, changed: [] });
  const changes = { visibilityTimeoutMs: 5_000, delayMs: 0, deadLetter: null } as const;
  expect(await client.ensureQueue("q", { attributes: changes })).toEqual({
    created: false,
    changed: ["visibilityTimeoutMs", "deadLetter"],
  });
  expect((await client.describeQueue("q")).attributes).toMatchObject({
    visibilityTimeoutMs: 5_000,
    deadLetter: undefined,
  });
});

test("among concurrent ensureQueue calls, exactly one creates the queue", async () => {
  const client = start();
  const attributes = { delayMs: 5 };
  const starts = Array.from({ length: 20 }, () => client.ensureQueue("q", { attributes }));
  const ensured = await Promise.all(starts);
  expect(ensured.filter(({ created }) => created)).toHaveLength(1);
  expect(ensured.every(({ changed }) => changed.length === 0)).toBe(true);
});

test("createQueue rejects different attributes and recommends ensureQueue", async () => {
  const client = start();
  await client.createQueue("q");
  const rejection = client.createQueue("q", { attributes: { delayMs: 5 } });
  await expect(rejection).rejects.toThrow("ensureQueue updates");
  await expect(rejection).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
});

test("ensureQueue keeps the overrides of groups that it does not name, unless it is given null", async () => {
  const client = start();
  const [own, added] = [{ inFlight: 1 }, { rate: { count: 5 } }];
  await client.createQueue("q", { attributes: { groupOverrides: { added } } });
  const attributes = { groupOverrides: { own } };
  expect((await client.ensureQueue("q", { attributes })).changed).toEqual(["groupOverrides"]);
  expect((await client.ensureQueue("q", { attributes })).changed).toEqual([]);
  expect((await client.describeQueue("q")).attributes.groupOverrides).toMatchObject({ own, added });
  await client.ensureQueue("q", { attributes: { groupOverrides: null } });
  expect((await client.describeQueue("q")).attributes.groupOverrides).toBeUndefined();
});

test("ensureQueue tags a new queue, and refuses a job attribute outside attributes", async () => {
  const client = start();
  await client.ensureQueue("q", js({ tags: { team: "shop" } }));
  expect((await client.describeQueue("q")).tags).toEqual({ team: "shop" });
  await expect(client.ensureQueue("q", js({ limit: { inFlight: 1 } }))).rejects.toThrow(
    "limit has no effect here",
  );
});
