/** Tests `kqueuey ack`, `extend` and `release`, and their per-receipt output. */
import { expect, test } from "vitest";
import { type CommandLine, setUp } from "../../testing/command-line.ts";

/** Sends and receives four messages in the queue `q`, and returns their receipts. */
async function receiveFour(t: CommandLine): Promise<readonly string[]> {
  const queue = (await t.client("q")).queue("q");
  await queue.sendBatch(["a", "b", "c", "d"]);
  return (await queue.receive({ maxMessages: 4 })).map(({ receiptHandle }) => receiptHandle);
}

test("ack, extend and release print the number of messages when all receipts take effect", async () => {
  const t = setUp();
  const [a = "", b = "", c = "", d = ""] = await receiveFour(t);
  expect((await t.run("ack", "q", a, b)).out).toBe("deleted 2 messages\n");
  expect((await t.run("extend", "q", c, "--for", "10m")).out).toBe("extended 1 message\n");
  expect((await t.run("release", "q", d, "--delay", "30s")).out).toBe("released 1 message\n");
  expect(t.spy.calls).toEqual([
    ["tombstone", "q", [a, b]],
    ["extend", "q", [c], 600_000],
    ["release", "q", [d], { delayMs: 30_000 }],
  ]);
  const counts = { available: 0, inFlight: 1, delayed: 1 };
  expect(await (await t.client()).describeQueue("q")).toMatchObject(counts);
});

test("ack prints each outcome and exits with 5 when some receipts have no effect", async () => {
  const t = setUp();
  const [a = "", gone = "", c = ""] = await receiveFour(t);
  const invalid = "r".repeat(40);
  const [, rejected] = await (await t.client()).queue("q").tombstone([gone, invalid]);
  const reason = rejected?.outcome === "error" ? rejected.error.message : "";
  const result = await t.run("ack", "q", a, gone, invalid);
  expect(result.code).toBe(5);
  expect(result.out).toBe(
    [
      "RECEIPT                   OUTCOME",
      `${a.slice(0, 23)}…  deleted`,
      `${gone.slice(0, 23)}…  gone: the message was already deleted`,
      `rrrrrrrrrrrrrrrrrrrrrrr…  RECEIPT_INVALID: ${reason}`,
      "",
    ].join("\n"),
  );
  expect(JSON.parse((await t.run("ack", "q", c, gone, "--json")).out)).toEqual([
    { receiptHandle: c, outcome: "effective" },
    { receiptHandle: gone, outcome: "gone" },
  ]);
});
