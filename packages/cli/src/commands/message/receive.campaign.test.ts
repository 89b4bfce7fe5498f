/** Tests `kqueuey receive`. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const BINARY = new Uint8Array([0xff]);

test("receive prints messages with receipts and escapes control characters", async () => {
  const t = setUp();
  const queue = (await t.client("q")).queue("q");
  const binary = await queue.send(BINARY);
  for (let count = 0; count < 2; count++) await queue.release(await queue.receive());
  const text = await queue.send({ body: "hi\u001b[2J", attributes: { kind: "greeting" } });
  const { code, out } = await t.run("receive", "q", "--max", "10", "--wait", "5s");
  expect(code).toBe(0);
  const receipts = [...out.matchAll(/^ {2}receipt {2}(\S+)$/gm)].map(([, receipt = ""]) => receipt);
  expect(out.replaceAll(/\b(29\.9|30\.0) s left/g, "30 s left")).toBe(
    `message ${binary.messageId}, attempt 3, 30 s left\n  receipt  ${receipts[0]}\n  /w== (base64)\n\n` +
      `message ${text.messageId}, attempt 1, 30 s left\n` +
      `  kind     greeting\n  receipt  ${receipts[1]}\n  hi\\u001b[2J\n\n`,
  );
  expect(t.spy.calls).toEqual([["receive", "q", { maxMessages: 10, waitMs: 5_000 }]]);
  expect((await t.run("ack", "q", ...receipts)).out).toBe("deleted 2 messages\n");
});

test("receive reports an empty queue on standard error, except with --json", async () => {
  const t = setUp();
  await t.client("q");
  expect(await t.run("receive", "q")).toEqual({ code: 0, out: "", err: "no messages\n" });
  expect(await t.run("receive", "q", "--json")).toEqual({ code: 0, out: "", err: "" });
});

test("receive --fail-if-empty exits with 6 only if there is no message", async () => {
  const t = setUp();
  await (await t.client("q")).queue("q").send("a");
  expect((await t.run("receive", "q", "--fail-if-empty")).code).toBe(0);
  expect((await t.run("receive", "q", "--fail-if-empty")).code).toBe(6);
});

test("receive --json prints one object per line", async () => {
  const t = setUp();
  const queue = (await t.client("q")).queue("q");
  await queue.sendBatch(["hi", BINARY]);
  const { out } = await t.run("receive", "q", "--max", "2", "--json");
  const lines: { readonly receiptHandle: string; readonly fencingToken: number }[] = out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(lines).toMatchObject([
    { body: "hi", attempt: 1 },
    { bodyBase64: "/w==", leaseRemainingMs: expect.closeTo(30_000, -2) },
  ]);
  const outcomes = await queue.release(lines.map(({ receiptHandle }) => receiptHandle));
  expect(outcomes).toEqual([{ outcome: "effective" }, { outcome: "effective" }]);
  const [next] = await queue.receive();
  expect(lines[0]?.fencingToken).toBeGreaterThan(0);
  expect(lines[0]?.fencingToken).toBeLessThan(next?.fencingToken ?? 0);
});

test("receive --ack deletes the messages, and exits with 5 if a lease was lost", async () => {
  const t = setUp();
  const client = await t.client("q");
  await client.queue("q").sendBatch(["a", "b"]);
  expect((await t.run("receive", "q", "--ack")).code).toBe(0);
  expect(await client.describeQueue("q")).toMatchObject({ available: 1, inFlight: 0 });
  t.spy.beforeCall = async (method) => {
    if (method !== "tombstone") return;
    await (await t.cluster()).advance("31s");
    await client.queue("q").receive();
  };
  expect(await t.run("receive", "q", "--ack")).toMatchObject({
    code: 5,
    err: "kqueuey: 1 message not acknowledged: the lease expired\n",
  });
  expect(t.spy.methods.filter((method) => method === "tombstone")).toHaveLength(2);
});

test("receive --ack acknowledges only after its output is flushed", async () => {
  const steps: unknown[] = [];
  const t = setUp({
    outTaken: async () => {
      steps.push("flushed");
      return true;
    },
  });
  t.spy.beforeCall = (method) => steps.push(method);
  await (await t.client("q")).queue("q").send("a");
  expect((await t.run("receive", "q", "--ack", "--json")).code).toBe(0);
  expect(steps).toEqual(["receive", "flushed", "tombstone"]);
});

test("receive --ack acknowledges nothing if its output cannot be flushed", async () => {
  const t = setUp({ outTaken: async () => false });
  await (await t.client("q")).queue("q").send("a");
  expect((await t.run("receive", "q", "--ack", "--json")).code).toBe(130);
  expect(t.spy.methods).toEqual(["receive"]);
});

test("receive --follow continues after an empty long poll and exits with 0 on Ctrl-C", async () => {
  const t = setUp();
  const queue = (await t.client("q")).queue("q");
  await queue.send("a");
  let receives = 0;
  t.spy.beforeCall = async () => {
    receives += 1;
    if (receives === 3) await queue.send("b");
    if (receives === 4) t.stop.abort("SIGINT");
  };
  const following = t.run("receive", "q", "--follow");
  // The second receive returns nothing once its wait time has passed.
  await (await t.cluster()).until(() => receives >= 3);
  const { code, out, err } = await following;
  expect([code, err]).toEqual([0, ""]);
  expect(out.match(/^message /gm)).toHaveLength(2);
  expect(t.spy.calls[0]).toEqual(["receive", "q", { maxMessages: 1, waitMs: 20_000 }]);
});
