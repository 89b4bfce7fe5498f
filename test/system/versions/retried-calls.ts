/** Makes the calls of retry-cases.ts, and repeats them later as if their responses had been lost. */
import { expect } from "vitest";
import { at, callWithRetries, numberAt } from "../harness/rpc.ts";
import { MESSAGE_CASES, OTHER_CASES, type RetryCase } from "./retry-cases.ts";

/** Repeats calls through the node at `url`, and expects their first responses and no further effect. */
export type Retry = (url: string) => Promise<void>;

/** The fields of responses that the previous release lacks. */
const NEW_FIELDS = ["isEndAwaited", "retentionOff"];

interface Attempt {
  readonly method: string;
  readonly request: unknown;
  readonly response: unknown;
  /** The fields of the response that may differ in a retry. */
  readonly ignored?: readonly string[];
}

/** Runs every case through the node at `url`, on new queues whose names begin with `prefix`. */
export async function makeFirstAttempts(url: string, prefix: string): Promise<Retry> {
  const retries = await Promise.all([
    ...Object.entries({ ...MESSAGE_CASES, ...OTHER_CASES }).map(([name, each]) =>
      runCase(url, `${prefix}-${name}`, each),
    ),
    ...Object.entries(MESSAGE_CASES).map(([name, each]) => {
      const attributes = { partitions: 2, ...each.attributes };
      return runCase(url, `${prefix}-partitioned-${name}`, { ...each, attributes });
    }),
  ]);
  return async (retryUrl) => {
    await Promise.all(retries.map((retry) => retry(retryUrl)));
  };
}

async function runCase(
  url: string,
  name: string,
  { attributes, depth, run }: RetryCase,
): Promise<Retry> {
  const queue = attributes?.["fifo"] === undefined ? name : `${name}.fifo`;
  const attempt = async (method: string, fields: object = {}): Promise<Attempt> => {
    const request = { ...addressOf(method, queue), ...fields };
    const response = await callWithRetries(url, method, request);
    expect(JSON.stringify(response), `${method} on ${queue}`).not.toContain('"error"');
    return { method, request, response };
  };
  const describe = () => callWithRetries(url, "QueueService/DescribeQueue", { queue });
  // Follow-up messages and the copies of a publish arrive after their call has returned.
  const expectDepth = () =>
    expect
      .poll(async () => depthOf(await describe()), { message: queue, timeout: 20_000 })
      .toEqual(depth);

  const startedMs = Date.now();
  const attempts: Attempt[] = [];
  await attempt("QueueService/CreateQueue", { attributes });
  await run({
    queue,
    once: async (method, fields) => (await attempt(method, fields)).response,
    async retried(method, fields, ignored = []) {
      const first = await attempt(method, fields);
      attempts.push({ ignored, ...first });
      return first.response;
    },
  });
  await expectDepth();
  const settings = settingsOf(await describe());

  return async (retryUrl) => {
    for (const { method, request, response, ignored = [] } of attempts) {
      const repeated = await callWithRetries(retryUrl, method, request).catch((error: unknown) => ({
        error: String(error),
      }));
      // On an overloaded machine, a retry can come after the minute for which its request id is remembered.
      const what = `after ${Date.now() - startedMs} ms: ${method} ${JSON.stringify(request)}`;
      expect.soft(normalize(repeated, ignored), what).toEqual(normalize(response, ignored));
    }
    await expectDepth();
    expect.soft(settingsOf(await describe()), queue).toEqual(settings);
  };
}

/** Returns the queue, the topic and a new request id, as far as the method's request has these fields. */
function addressOf(method: string, queue: string): object {
  if (method === "JobService/CompleteBatch") return { queue };
  const requestId = crypto.randomUUID();
  if (/(Topic|Publish)$/.test(method)) return { topic: queue, requestId };
  return { queue, requestId, ...(method.startsWith("TopicService/") && { topic: queue }) };
}

function depthOf(description: unknown): number[] {
  return ["available", "inFlight", "delayed"].map((field) => numberAt(description, field));
}

function settingsOf(description: unknown): unknown[] {
  const known = withoutFields(description, NEW_FIELDS);
  return ["attributes", "createdAtMs", "pausedAtMs"].map((field) => at(known, field));
}

/** Removes the remaining time of leases, and the other fields that may differ in a retry. */
function normalize(response: unknown, ignored: readonly string[]): object {
  return withoutFields(response, ["leaseRemainingMs", ...NEW_FIELDS, ...ignored]);
}

function withoutFields(message: unknown, fields: readonly string[]): object {
  return JSON.parse(JSON.stringify(message), (key, value: unknown) =>
    fields.includes(key) ? undefined : value,
  );
}
