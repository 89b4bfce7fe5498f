/** Tests the text that is stored as `lastError`: it identifies the error and contains no secrets. */
import { expect, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { DeadLetter, type MessageHandler, type WorkOptions } from "../index.ts";
import { startTestCluster } from "../testing/index.ts";
import { FAILURE_BYTES_MAX, failureText, storedReason } from "./failure-text.ts";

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
  [new Error("GET /x?page=2&api_key=abc&sort=up"), "Error: GET /x?…"],
])("the error %s is stored as one redacted line", (error, text) => {
  expect(failureText(error)).toBe(text);
});

test.each([
  ["amqp://mail:a@b/c@broker/main is down", "amqp://…@broker/main is down"],
  ["redis://:a?b@cache is down", "redis://… is down"],
  [`mysql://mail:${"x".repeat(2_000)}@db`, "mysql://…"],
  ["https://mail:a@files.test/1?SIGNED failed", "https://…@files.test/1?… failed"],
  ["https://files.test/1?to=a@b.test&code=x failed", "https://… failed"],
  ["curl -u app:x https://api.test failed", "curl -u app:… https://api.test failed"],
  ['{"password":["x"],"n":1} session_id=y', '{"password":…,"n":1} session_id=…'],
  [
    "<password>x</password> jdbc:oracle:thin:app/y@db",
    "<password>…</password> jdbc:oracle:thin:app/…@db",
  ],
  [
    "https://hooks.slack.com/services/T0/B0/x is gone",
    "https://hooks.slack.com/services/… is gone",
  ],
  [`refused ghp_${"x".repeat(36)} and sk_live_${"y".repeat(24)}`, "refused ghp_… and sk_live_…"],
  [`expired eyJ${"x".repeat(20)}.y.z`, "expired eyJ…"],
  ["env MAIL_SECRET_KEY=x DB_PASS=y run", "env MAIL_SECRET_KEY=… DB_PASS=… run"],
  ["Host=db;Pwd=x;AccountKey=y==;Port=1", "Host=db;Pwd=…;AccountKey=…;Port=1"],
  [`{"token": "a \\" b", 'secret': 'c d'}`, `{"token": "…", 'secret': '…'}`],
  ['{\\"password\\":\\"a b\\"}', '{\\"password\\":\\"…"}'],
  ['{"url":"amqp:\\/\\/mail:a@broker\\/main"}', '{"url":"amqp://…@broker\\/main"}'],
  ["open mail:a@b@tcp(db:3306)/main", "open mail:…@tcp(db:3306)/main"],
  ["401 for Bearer\n\tx", "401 for Bearer …"],
  ["Cookie: a=1; session=2", "Cookie: …"],
  ["dump --password x --all", "dump --password … --all"],
])("the secret in %s is redacted, and a second pass changes nothing", (text, stored) => {
  expect(storedReason(text)).toBe(stored);
  expect(storedReason(stored)).toBe(stored);
});

test.each([
  "http://127.0.0.1:3000/jobs and http://[::1]:80, or https://files.test: refused",
  "at file:///app/node_modules/@scope/mail/index.js:7:3",
  "TokenExpiredError: duplicate key: 7. Is the server running?",
])("%s has no secret and is stored unchanged", (text) => {
  expect(storedReason(text)).toBe(text);
});

const LEAK = "no route to amqp://mail:s3cret@broker";
const throwing = (error: Error) => () => Promise.reject(error);
test.for<[string, MessageHandler, WorkOptions?]>([
  ["a DeadLetter", throwing(new DeadLetter(LEAK))],
  ["errorText", throwing(new Error("failed")), { errorText: () => LEAK }],
  ["a release", (message) => message.release({ error: LEAK })],
])("the reason from %s is redacted", async ([, handler, options]) => {
  const { kq, client, queue } = await startJobCluster({ attempts: 1 });
  await queue.send("x");
  queue.work(handler, { onError: () => undefined, ...options });
  await kq.advance("1m");
  const [dead] = await client.queue("q.dead").receive();
  expect(dead?.lastError).toBe("no route to amqp://…@broker");
});

test("a worker scans a harmless reason once, as the node does, and neither replaces in it", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 1 });
  const reason = "Error: no such order";
  await queue.send("x");
  const spies = [vi.spyOn(String.prototype, "search"), vi.spyOn(String.prototype, "replace")];
  queue.work(throwing(new Error("no such order")), { onError: () => undefined });
  await kq.advance("1s");
  const counts = spies.map(
    ({ mock }) =>
      mock.calls.filter(
        ([pattern], at) => mock.contexts[at] === reason && /bearer/.test(String(pattern)),
      ).length,
  );
  vi.restoreAllMocks();
  const [dead] = await client.queue("q.dead").receive();
  expect([dead?.lastError, ...counts]).toEqual([reason, 2, 0]);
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
        throw new Error(`attempt ${message.attempt}`);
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
