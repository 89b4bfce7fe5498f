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

test("bench rejects a queue that has messages in any state, and leaves them alone", async () => {
  const t = setUp();
  const orders = (await t.client("orders")).queue("orders");
  await orders.sendBatch(["in flight", "available", { body: "delayed", delayMs: 60_000 }]);
  await orders.receive();
  const { code, err } = await t.run("bench", "--queue", "orders", "--messages", "1");
  expect(code).toBe(5);
  expect(err).toBe(
    "kqueuey: UNSAFE: queue orders has 3 messages, which bench would delete: " +
      "use a new or empty queue, or omit --queue\n",
  );
  expect(t.spy.methods).toEqual(["createQueue", "describeQueue"]);
});

test("bench exits with 5 if messages are not received, and keeps an existing queue", async () => {
  const t = setUp();
  const client = await t.client("kqueuey-bench");
  await client.pauseQueue("kqueuey-bench");
  const running = t.run("bench", "--messages", "2", "--in-flight", "1", "--json");
  // Let the long polls time out until the command closes its client.
  await (await t.cluster()).until(() => t.spy.closed > 0);
  const { code, out, err } = await running;
  expect(code).toBe(5);
  expect(err).toBe("kqueuey: 2 messages sent but not received and acknowledged\n");
  expect(JSON.parse(out)).toMatchObject({
    messages: 2,
    calls: [{ what: "send", messages: 2 }, { what: "receive" }, { what: "tombstone" }],
  });
  expect((await client.listQueues()).queues).toEqual(["kqueuey-bench"]);
});
