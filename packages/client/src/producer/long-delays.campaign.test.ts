/** Tests delays that are longer than the retention period, through the client and a cluster in virtual time. */
import { expect, onTestFinished, test } from "vitest";
import { startTestCluster } from "../testing/start-test-cluster.ts";

const DAY_MS = 86_400_000;
const retentionMs = 4 * DAY_MS;

test.each([
  [1, 1],
  [3, 2],
] as const)(
  "with %i nodes and %i partitions, a job that is due in 90 days has its whole retention period",
  async (nodes, partitions) => {
    const kq = await startTestCluster({ nodes });
    onTestFinished(() => kq.stop());
    const client = kq.client();
    await client.ensureQueue("dead", { attributes: { retentionMs } });
    const deadLetter = { queue: "dead", maximumReceives: 1 };
    await client.ensureQueue("q", { attributes: { partitions, deadLetter, retentionMs } });
    const queue = client.queue("q");
    const delayMs = 90 * DAY_MS;
    await queue.send("step");
    for (const step of await queue.receive())
      await queue.complete(step, { send: [{ queue: "q", message: { body: "next", delayMs } }] });
    const { messageId } = await queue.send({ body: "sent", delayMs });
    await queue.send({ body: "slot", slot: "s", delayMs });
    await queue.reschedule((await queue.send("rescheduled")).messageId, { delayMs });
    await queue.send("forgotten");

    await kq.advance("5d");
    expect(await client.describeQueue("q")).toMatchObject({ available: 0, delayed: 4 });
    await kq.killLeader();
    await kq.advance("84d");
    expect(await client.describeQueue("q")).toMatchObject({ available: 0, delayed: 4 });
    await kq.advance("2d");
    const receive = () => queue.receive({ maxMessages: 10 });
    const due = [...(await receive()), ...(await receive())];
    expect(due.map(({ id }) => id)).toContain(messageId);
    await queue.release(due);
    await kq.advance("71h");
    expect(await client.describeQueue("dead")).toMatchObject({ available: 4 });
    await kq.advance("2h");
    expect(await client.describeQueue("dead")).toMatchObject({ available: 0 });
  },
);

test("a delay can be 366 days, and a job that is brought forward is retained from its new due time", async () => {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.ensureQueue("q", { attributes: { retentionMs } });
  const queue = client.queue("q");
  await expect(queue.send({ body: "a", delayMs: 366 * DAY_MS + 1 })).rejects.toThrow("delayMs");
  await queue.send({ body: "a", key: "k", delayMs: 366 * DAY_MS });
  // The queue forgets the key meanwhile, and has to search for it.
  await kq.advance("10d");
  expect(await queue.reschedule({ key: "k" }, { delayMs: 0 })).toBe("rescheduled");
  await kq.advance("97h");
  expect(await client.describeQueue("q")).toMatchObject({ available: 0, delayed: 0 });
});
