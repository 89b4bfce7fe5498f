/** Tests the load generator `kqueuey bench`: its report, and that it never deletes a user's messages or queue. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("bench sends, receives and acknowledges, prints its rates and deletes its queue", async () => {
  const t = setUp();
  const { code, out } = await t.run(
    ..."bench --messages 6 --batch 2 --size 8 --in-flight 1".split(" "),
  );
  expect(code).toBe(0);
  expect(out).toMatch(/^6 messages of 8 bytes, 2 per call, in 0\.0 s\n/);
  expect(out).toMatch(/\nack +6 /);
  expect(t.spy.calls.at(-1)).toEqual(["deleteQueue", "kqueuey-bench"]);
});

test.each(["orders", "kqueuey-bench"])(
  "bench refuses the existing empty queue %s",
  async (queue) => {
    const t = setUp();
    await t.client(queue);
    const { code, err } = await t.run("bench", "--queue", queue, "--messages", "1");
    expect(code).toBe(5);
    expect(err).toContain(`UNSAFE: queue ${queue} already exists`);
    expect(t.spy.methods).toEqual(["createQueue"]);
  },
);

test("bench exits with 5 if messages are not received, and --keep keeps its queue", async () => {
  const t = setUp();
  const client = await t.client();
  t.spy.stubs.createQueue = async (queue) => {
    const result = await client.createQueue(queue);
    await client.pauseQueue(queue);
    return result;
  };
  const running = t.run("bench", "--messages", "2", "--in-flight", "1", "--keep", "--json");
  // Let the long polls time out until the command closes its client.
  await (await t.cluster()).until(() => t.spy.closed > 0);
  const { code, out, err } = await running;
  expect(code).toBe(5);
  expect(err).toBe("kqueuey: 2 messages sent but not received and acknowledged\n");
  expect(JSON.parse(out)).toMatchObject({
    messages: 2,
    calls: [{ what: "send", messages: 2 }, { what: "receive" }, { what: "tombstone" }],
  });
  expect((await client.listQueues()).queues).toEqual(["kqueuey-bench", "kqueuey-bench.dead"]);
});
