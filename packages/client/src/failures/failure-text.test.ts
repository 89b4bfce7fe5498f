/** Tests the text that is stored as `lastError`: it identifies the error and contains no secrets. */
import { expect, test } from "vitest";
import { startTestCluster } from "../testing/index.ts";
import { FAILURE_BYTES_MAX, failureText } from "./failure-text.ts";

const REFUSED = new Error("connect ECONNREFUSED 127.0.0.1:3000");

test.each([
  [
    new TypeError("fetch failed", { cause: REFUSED }),
    `TypeError: fetch failed: ${REFUSED.message}`,
  ],
  [new Error("two\n  lines\u0007"), "Error: two lines"],
  [
    new TypeError("fetch failed", { cause: new AggregateError([REFUSED, REFUSED]) }),
    `TypeError: fetch failed: ${REFUSED.message}`,
  ],
  [new AggregateError([REFUSED]), `AggregateError: ${REFUSED.message}`],
  [{ code: "PGRST301", message: "JWT expired" }, "PGRST301: JWT expired"],
  [{ status: 500, card: "4242" }, "an object with the properties [status, card]"],
  ["a string", "a string"],
  [undefined, "undefined"],
  [new Error("postgres://shop:pa55@db/orders is down"), "Error: postgres://…@db/orders is down"],
  [new Error("401 for Bearer eyJhbGciOi.J9-_x"), "Error: 401 for Bearer …"],
  [new Error('{"password": "hunter2", "n": 1}'), 'Error: {"password": "…", "n": 1}'],
  [new Error("GET /x?page=2&api_key=abc&sort=up"), "Error: GET /x?page=2&api_key=…&sort=up"],
])("the error %s is stored as one redacted line", (error, text) => {
  expect(failureText(error)).toBe(text);
});

test("a long error is truncated at a character boundary", () => {
  const text = failureText(new Error("ü€😀".repeat(500)));
  expect(Buffer.byteLength(text)).toBeLessThanOrEqual(FAILURE_BYTES_MAX);
  expect(text).toMatch(/^Error: (ü€😀)+ü?€?…$/u);
});

test("the next attempt sees the previous error as lastError, unless errorText returns undefined", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.ensureQueue("dead");
  const deadLetter = { queue: "dead", maximumReceives: 2 };
  await client.ensureQueue("jobs", { attributes: { deadLetter } });
  const jobs = client.queue("jobs");
  const read: (string | undefined)[] = [];
  const fail = async (errorText?: (error: unknown) => string | undefined): Promise<void> => {
    await jobs.send("x");
    const worker = jobs.work(
      (message) => {
        read.push(message.lastError);
        throw new Error(`attempt ${message.receiveCount}`);
      },
      { onError: () => undefined, ...(errorText !== undefined && { errorText }) },
    );
    await kq.until(async () => (await client.describeQueue("dead")).available === 1);
    await worker.stop();
    const [letter] = await client.queue("dead").receive();
    read.push(letter?.lastError);
    await letter?.ack();
  };
  await fail();
  expect(read.splice(0)).toEqual([undefined, "Error: attempt 1", "Error: attempt 2"]);
  await fail(() => undefined);
  expect(read).toEqual([undefined, undefined, undefined]);
  await kq.stop();
});
