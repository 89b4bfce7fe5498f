/** Tests the delay, priority and time to live of published messages. */
import { COMMAND } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { bodiesOf, intercept, message } from "../../../test/partition-bench.ts";
import { A, B, envelopeOf, PublishBench } from "../../../test/publish-bench.ts";

async function open(): Promise<PublishBench> {
  const bench = new PublishBench({ nodes: 1 });
  await bench.createTopic("t");
  await bench.create("q");
  return bench;
}

test("a message's delay replaces that of the queue, and may exceed its retention period", async () => {
  const bench = await open();
  await bench.set("q", { delayMs: 5_000, retentionMs: 60_000 });
  await bench.subscribe("t", "q", { isRaw: false });
  const [, late] = await bench.publish("t", [
    message(A, { delayMs: 0 }),
    message(B, { delayMs: 90_000 }),
  ]);
  expect((await bench.drain("q")).map(envelopeOf)).toMatchObject([{ Message: A }]);
  bench.cluster.jump(89_000);
  expect(await bench.drain("q")).toEqual([]);
  bench.cluster.advance(2_000);
  expect((await bench.drain("q")).map(envelopeOf)).toMatchObject([{ MessageId: late?.messageId }]);
});

test("an undeliverable copy keeps its priority, and is neither delayed nor expires", async () => {
  const bench = await open();
  await bench.subscribe("t", "missing", { deadLetterQueue: "q" });
  await bench.publish("t", [
    message(A, { job: { ttlMs: 1_000 } }),
    message(B, { delayMs: 90_000, job: { priority: "high" } }),
  ]);
  bench.cluster.advance(2_000);
  expect(bodiesOf(await bench.drain("q"))).toEqual([B, A]);
});

test("invalid options are refused, and a FIFO topic refuses all of them", async () => {
  const bench = await open();
  await expect(bench.publish("t", [message(A, { job: { ttlMs: 2 ** 40 } })])).rejects.toThrow(
    "ttl_ms",
  );
  for (const options of [{ delayMs: 1 }, { job: { priority: "high" } }, { job: { ttlMs: 1_000 } }])
    await expect(
      bench.publish("t.fifo", [message(A, { groupId: "g", ...options })]),
    ).rejects.toThrow("use a standard topic");
});

test("the time to live keeps running while an idle topic retries a delivery", async () => {
  const bench = await open();
  await bench.subscribe("t", "q");
  const outage = intercept(bench.cluster.node, (_, request) =>
    request.kind === "command" && request.command[0] === COMMAND.deliver
      ? { kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } }
      : undefined,
  );
  await bench.publish("t", [message(A, { job: { ttlMs: 4_000 } }), message(B)]);
  bench.cluster.advance(4_000);
  expect(await bench.drain("q")).toEqual([]);
  outage.end();
  bench.awaitTransfers();
  expect(bodiesOf(await bench.drain("q"))).toEqual([B]);
});
