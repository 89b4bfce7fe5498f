/** Tests `kqueuey find`. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("find lists the copies of a publish with their outcomes, and says what it left out", async () => {
  const t = setUp();
  const client = await t.client("shipping");
  await client.createQueue("billing", { attributes: { historyMs: 3_600_000 } });
  const topic = client.topic("orders");
  for (const queue of ["billing", "shipping"])
    await topic.subscribe(queue, { filter: { id: [4711] } });
  expect((await t.run("publish", "orders", "{}")).out).toContain("no subscription matched");
  expect(await topic.publishBatch(["a", "b"])).toMatchObject({ unmatched: 2 });
  const { messageId } = await topic.publish({ data: { id: 4711 } });
  await (await client.queue("billing").receive())[0]?.ack();
  const { out } = await t.run("find", "4711");
  expect(out.split("\n").slice(1)).toEqual([
    expect.stringMatching(/Z +billing +done after \d+s +1 +\S{36} +\{"id":4711\}$/),
    expect.stringMatching(/Z +shipping +available +0 /),
    "",
    "2 matches among 2 messages in 2 queues.",
    "Finished jobs were not searched where history is off: shipping.",
    "",
  ]);
  const json = await t.run("find", messageId, "--by", "id", "--queue", "shipping", "--json");
  expect(JSON.parse(json.out).matches).toMatchObject([{ message: { publishId: messageId } }]);
  expect((await t.run("find", "4711", "--until", "2001-01-01T00:00Z")).out).toMatch(/^0 matches/);
  expect((await t.run("find", "4711", "--since", "1h", "--until", "2h")).code).toBe(2);
});

test("find stops at 100 matches unless it has --all", async () => {
  const t = setUp();
  await (await t.client("q")).queue("q").sendBatch(Array.from({ length: 150 }, () => "x"));
  expect((await t.run("find", "x")).out).toMatch(
    /100 matches.*stopped before the end of q.*--all/s,
  );
  const { out } = await t.run("find", "x", "--all");
  expect(out).toContain("150 matches");
  expect(out).not.toContain("stopped");
});

test("find exits with 4 if a queue was unavailable", async () => {
  const t = setUp();
  const gaps = [{ reason: "unavailable", queues: ["q"], text: "skipped" }];
  t.spy.stubs.findMessages = async () => ({
    matches: [],
    gaps,
    examined: 0,
    queuesSearched: 0,
    cursor: undefined,
  });
  expect(await t.run("find", "x")).toMatchObject({
    code: 4,
    out: expect.stringContaining("skipped"),
  });
});
