/** Tests `--partitions` of `queue create` and `queue set`, and how `queue show` prints partitions. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("queue set --partitions reports the draining messages, and queue show lists every partition", async () => {
  const t = setUp();
  await t.run("queue", "create", "q", "--partitions", "2");
  await (await t.client()).queue("q").sendBatch(["a", "b", "c"]);
  const progress = /earlier partitions? (is|are) draining, with 3 messages left/;
  expect((await t.run("queue", "set", "q", "--partitions", "3")).out).toMatch(progress);
  const { out } = await t.run("queue", "show", "q");
  expect(out).toMatch(/^partitions +3 \(/m);
  expect(out).toMatch(/^1-[01] +draining +3 +0 +0 +1 +1 +1$/m);
  expect(out.match(/^2-\d +open /gm)).toHaveLength(3);
  const json: unknown = JSON.parse((await t.run("queue", "show", "q", "--json")).out);
  expect(json).toMatchObject({
    attributes: { partitions: 3 },
    partitions: expect.arrayContaining([
      expect.objectContaining({ generation: 2, index: 2, leader: 1, replicas: [1] }),
    ]),
  });
  expect((await t.run("queue", "set", "q", "--partitions", "65")).code).toBe(2);
});

test("partitioning a FIFO queue names the missing option, and keeps content-based deduplication", async () => {
  const t = setUp();
  const run = (line: string) => t.run(...line.split(" "));
  const scope = "--deduplication-scope messageGroup";
  expect((await run("queue create q.fifo --partitions 2")).err).toContain(`with --fifo ${scope}\n`);
  await run("queue create q.fifo --fifo --content-based-deduplication");
  expect((await run("queue set q.fifo --partitions 2")).err).toContain(`again with ${scope}\n`);
  for (const options of [
    scope,
    `--partitions 1 ${scope}`,
    "--partitions 2 --deduplication-scope queue",
  ]) {
    expect(await run(`queue set q.fifo ${options}`)).toMatchObject({
      code: 2,
      err: expect.stringContaining("only together with a new number of --partitions"),
    });
  }
  expect((await run(`queue set q.fifo --partitions 2 ${scope}`)).code).toBe(0);
  expect((await (await t.client()).describeQueue("q.fifo")).attributes).toMatchObject({
    partitions: 2,
    fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: true },
  });
});

test("queue set changes content-based deduplication, and keeps the scope of a partitioned queue", async () => {
  const t = setUp();
  const run = (line: string) => t.run(...line.split(" "));
  await run("queue create q.fifo --fifo --partitions 2 --deduplication-scope messageGroup");
  for (const isOn of [true, false]) {
    await run(`queue set q.fifo --${isOn ? "" : "no-"}content-based-deduplication`);
    expect((await (await t.client()).describeQueue("q.fifo")).attributes.fifo).toMatchObject({
      deduplicationScope: "messageGroup",
      contentBasedDeduplication: isOn,
    });
  }
});
