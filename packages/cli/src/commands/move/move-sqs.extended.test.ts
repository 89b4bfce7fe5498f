/** Tests `kqueuey move` against a mock of Amazon SQS, whose virtual time is the command's monotonic clock. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { runCommand, setUp } from "../../testing/command-line.ts";
import { SqsMock } from "../../testing/sqs-mock.ts";

beforeEach(() => {
  vi.stubEnv("AWS_PROFILE", undefined);
  vi.stubEnv("AWS_ACCESS_KEY_ID", "fake");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "fake");
  vi.stubEnv("AWS_REGION", "us-east-1");
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
});
afterEach(() => void vi.unstubAllEnvs());

/** Starts a source with `count` messages and an empty target. */
async function startQueues(count: number, path?: string) {
  const [source, target] = [await SqsMock.start(path), await SqsMock.start(path)];
  const bodies = Array.from({ length: count }, (_, at) => `m${at}`);
  for (const body of bodies) source.add(body);
  const stop = new AbortController();
  const context = { nowMs: () => source.nowMs, signal: stop.signal };
  const move = (...flags: string[]) =>
    runCommand(["move", source.url, target.url, ...flags], context);
  return { source, target, bodies, stop, move };
}

function failOnce(failing: string, code = "InternalError"): SqsMock["failEntry"] {
  const pending = new Set<string | undefined>([failing]);
  return (body) => (pending.delete(body) ? code : undefined);
}

/** Holds the second call of each action until the third arrives, which a sequential caller would never send. */
function requireOverlap(...actions: string[]): SqsMock["beforeCall"] {
  const calls = new Map<string, number>();
  return async (action) => {
    calls.set(action, (calls.get(action) ?? 0) + 1);
    if (actions.includes(action) && calls.get(action) === 2)
      await vi.waitUntil(() => calls.get(action) !== 2, { timeout: 20_000 });
  };
}

test("a source that refuses the names of KQueuey's own attributes is moved", async () => {
  const { source, target, bodies, move } = await startQueues(3);
  source.refusesUnknownNames = true;
  expect([(await move()).code, target.bodies]).toEqual([0, bodies]);
});

test("a source that has KQueuey's own attributes is refused before any receive", async () => {
  const { source, move } = await startQueues(3);
  source.attributes = { Partitions: "1" };
  expect(await move()).toMatchObject({ code: 2, err: expect.stringContaining("CONTEXT:orders") });
  expect(source.inFlightMax).toBe(0);
});

describe("the end of a move from SQS", () => {
  test.each([30_000, 100_000])(
    "a message that is due after %i ms is moved although the counts lag",
    async (dueAtMs) => {
      const { source, target, move } = await startQueues(1);
      source.countsFromMs = 60_000;
      source.add("late", dueAtMs);
      const { code, out } = await move("--json");
      expect([code, target.bodies]).toEqual([0, ["m0", "late"]]);
      expect(JSON.parse(out)).toMatchObject({ remaining: 0, isRemainingApproximate: true });
      expect(source.nowMs).toBeGreaterThanOrEqual(dueAtMs + 60_000);
    },
  );

  test("a move that is interrupted before a count of 0 is confirmed does not report success", async () => {
    const { source, stop, move } = await startQueues(1);
    source.beforeCall = () => source.nowMs > 0 && stop.abort("SIGINT");
    expect(await move()).toMatchObject({
      code: 130,
      out: expect.stringContaining("may still have messages"),
      err: expect.stringContaining("stays empty for a minute"),
    });
  });

  test.each([
    [7, "approximate length is 7"],
    [undefined, "length could not be read"],
  ])(
    "a dead-letter queue of length %s is named at the start and in the report",
    async (length, text) => {
      const { source, move } = await startQueues(1);
      const policy = {
        maxReceiveCount: "1",
        deadLetterTargetArn: "arn:aws:sqs:us-east-1:123456789012:failed",
      };
      source.attributes = { RedrivePolicy: JSON.stringify(policy) };
      source.deadLetters = length;
      const warning = expect.stringContaining(`/123456789012/failed, whose ${text}`);
      expect(await move()).toMatchObject({ code: 0, out: warning, err: warning });
    },
  );

  test("a move to another URL of its source stops, and leaves every message available", async () => {
    const { source, target, bodies, move } = await startQueues(30);
    target.url = source.url.replace("123456789012", "queue");
    expect(await move()).toMatchObject({ code: 2, err: expect.stringContaining("are the same") });
    expect([source.bodies.sort(), source.inFlight]).toEqual([bodies.sort(), 0]);
  });
});

describe("failed batch entries", () => {
  test.each(["InternalError", "RequestThrottled"])(
    "only the entry that failed with %s is repeated",
    async (code) => {
      const { source, target, bodies, move } = await startQueues(30);
      source.failEntry = failOnce("m3", code);
      target.failEntry = failOnce("m14", code);
      expect((await move()).code).toBe(0);
      expect([source.bodies, target.bodies.sort()]).toEqual([[], bodies.sort()]);
    },
  );

  test("no message of a FIFO group overtakes a failed entry", async () => {
    const { source, target, bodies, move } = await startQueues(25, "1/orders.fifo");
    target.failEntry = failOnce("m14");
    expect((await move()).code).toBe(0);
    expect([target.bodies, source.inFlightMax]).toEqual([bodies, 10]);
  });

  test.each(["InvalidMessageContents", "InternalError"])(
    "after a lasting %s, the source keeps only the failed message",
    async (code) => {
      const { source, target, move } = await startQueues(30);
      target.failEntry = (body) => (body === "m14" ? code : undefined);
      expect((await move()).err).toContain(code);
      expect([source.bodies, target.bodies.length]).toEqual([["m14"], 29]);
    },
  );
});

describe("concurrent calls", () => {
  test("the calls to standard queues overlap, and at most one batch is in flight", async () => {
    const { source, target, bodies, move } = await startQueues(600);
    source.beforeCall = requireOverlap("ReceiveMessage", "DeleteMessageBatch");
    target.beforeCall = requireOverlap("SendMessageBatch");
    expect((await move()).code).toBe(0);
    expect([target.bodies.sort(), source.inFlightMax]).toEqual([bodies.sort(), 500]);
  });

  test("a read of large messages ends at its limit in bytes", async () => {
    const { source, target, stop, move } = await startQueues(0);
    for (let at = 0; at < 40; at++) source.add("x".repeat(900_000));
    target.beforeCall = (action) => action === "SendMessageBatch" && stop.abort("SIGINT");
    await move();
    expect(source.inFlightMax).toBe(20);
  });

  test("a read receives no more messages than the target has room for", async () => {
    const { source } = await startQueues(40);
    const cli = setUp();
    await (await cli.client()).createQueue("short", { attributes: { maxMessages: 25 } });
    source.beforeCall = (action) => action === "DeleteMessageBatch" && cli.stop.abort("SIGINT");
    const { out } = await cli.run("move", source.url, "short", "--follow");
    expect(out).toContain("15 available (approximate counts)");
    expect(source.inFlightMax).toBe(25);
  });
});

test("the URL decides the endpoint, with or without a path prefix, despite FIPS and dual-stack settings", async () => {
  vi.stubEnv("AWS_USE_FIPS_ENDPOINT", "true");
  vi.stubEnv("AWS_USE_DUALSTACK_ENDPOINT", "true");
  const { target, move } = await startQueues(1, "mq/123456789012/orders");
  target.apiPath = "/mq/";
  expect(await move()).toMatchObject({ code: 0 });
  expect(target.bodies).toEqual(["m0"]);
});
