/** Tests which loads the request scheduler serves and refuses, on a simulated CPU on which every step takes time. */
import { monotonic } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { RequestScheduler } from "./request-scheduler.ts";

/** The CPU time of each step. A send takes 4 ms in total, so the node stores 250 per second. */
const COST_MS = { iteration: 0.1, read: 0.3, refuse: 0.2, handle: 3.7 };
const CAPACITY = 250;
/** An admitted send gets its response this many iterations later, when it has been committed. */
const COMMIT_ITERATIONS = 3;

interface Response {
  readonly sentMs: number;
  readonly waitedMs: number;
  readonly isStored: boolean;
}

interface Transport {
  readonly name: string;
  readonly requestsPerIteration: number;
  readonly isStream: boolean;
}

const TRANSPORTS: readonly Transport[] = [
  { name: "SQS and SNS", requestsPerIteration: 64, isStream: false },
  { name: "Connect", requestsPerIteration: 16, isStream: false },
  { name: "the stream", requestsPerIteration: 256, isStream: true },
];

/** Serves sends that arrive at the given times, and returns their responses. */
async function serve(transport: Transport, arrivalsMs: readonly number[]): Promise<Response[]> {
  const unread = arrivalsMs.toSorted((a, b) => b - a);
  const responses: Response[] = [];
  const tasks: (() => void)[] = [];
  const committing: number[][] = Array.from({ length: COMMIT_ITERATIONS }, () => []);
  let nowMs = 0;
  const host = {
    yield: (task: () => void) => void tasks.push(task),
    monotonicMs: () => monotonic(nowMs),
  };
  const scheduler = new RequestScheduler(host, transport.requestsPerIteration);
  const read = (sentMs: number): void => {
    nowMs += COST_MS.read;
    const handle = (isAdmitted: boolean): void => {
      nowMs += isAdmitted ? COST_MS.handle : COST_MS.refuse;
      if (isAdmitted) committing.at(-1)?.push(sentMs);
      else responses.push({ sentMs, waitedMs: nowMs - sentMs, isStored: false });
    };
    if (transport.isStream) scheduler.submit("send", 100, handle);
    else void scheduler.join("send", 100).then(handle);
  };
  while (responses.length < arrivalsMs.length) {
    const isIdle = tasks.length === 0 && committing.every((sends) => sends.length === 0);
    if (isIdle) nowMs = Math.max(nowMs, unread.at(-1) ?? 0);
    nowMs += COST_MS.iteration;
    for (const sentMs of committing.shift() ?? [])
      responses.push({ sentMs, waitedMs: nowMs - sentMs, isStored: true });
    committing.push([]);
    const firstArrived = unread.findLastIndex((sentMs) => sentMs > nowMs) + 1;
    for (const sentMs of unread.splice(firstArrived).reverse()) read(sentMs);
    for (const task of tasks.splice(0)) task();
    await Promise.resolve();
  }
  return responses;
}

/** Returns the arrival times of sends that need `workMs` of the node's time, spread evenly over `overMs`. */
function load(workMs: number, overMs = 0, fromMs = 0): number[] {
  const length = (workMs * CAPACITY) / 1_000;
  return Array.from({ length }, (_, at) => fromMs + (overMs * at) / length);
}

function refused(responses: readonly Response[]): Response[] {
  return responses.filter(({ isStored }) => !isStored);
}

function longestWaitMs(responses: readonly Response[]): number {
  return Math.max(...responses.map(({ waitedMs }) => waitedMs));
}

describe.each(TRANSPORTS)("the load on $name", (transport) => {
  it.each([0, 500, 1_000, 2_000, 3_000, 4_000])(
    "a burst of 4.8 seconds of work that arrives within %i ms is stored",
    async (overMs) => {
      expect(refused(await serve(transport, load(4_800, overMs)))).toHaveLength(0);
    },
  );

  it("a burst is stored beside a steady load, and so is the next burst", async () => {
    const arrivals = [...load(3_000, 15_000), ...load(3_600, 0, 1_000), ...load(3_600, 0, 7_000)];
    expect(refused(await serve(transport, arrivals))).toHaveLength(0);
  });

  it("of a larger burst, five seconds of work are stored and the rest is refused", async () => {
    const responses = await serve(transport, load(8_000));
    expect(responses.length - refused(responses).length).toBeGreaterThan(4.5 * CAPACITY);
    expect(longestWaitMs(responses)).toBeLessThan(6_000);
  });

  it("at five times the capacity, every send gets a response within three seconds", async () => {
    const responses = await serve(transport, load(50_000, 10_000));
    expect(longestWaitMs(responses)).toBeLessThan(3_000);
    // Reading and refusing take 62 % of the time, which leaves about four of the ten seconds for storing.
    expect(responses.length - refused(responses).length).toBeGreaterThan(4 * CAPACITY);
    const later = responses.filter(({ sentMs }) => sentMs > 4_000);
    expect(longestWaitMs(later)).toBeLessThan(1_000);
  });

  it("a slight overload that lasts is refused before sends wait for two seconds", async () => {
    const responses = await serve(transport, load(24_000, 20_000));
    expect(refused(responses)).not.toHaveLength(0);
    expect(longestWaitMs(responses)).toBeLessThan(2_000);
  });

  it("frequent bursts that follow an overload are stored", async () => {
    const bursts = [0, 1, 2, 3, 4].flatMap((at) => load(600, 0, 5_000 + 900 * at));
    const responses = await serve(transport, [...load(20_000, 4_000), ...bursts]);
    expect(refused(responses).filter(({ sentMs }) => sentMs >= 5_000)).toHaveLength(0);
  });
});
