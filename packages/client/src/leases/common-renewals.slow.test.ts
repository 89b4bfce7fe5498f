/** Counts when the lease managers of a fleet renew long jobs. Each worker runs alone, on a virtual clock of its own. */
import { expect, test } from "vitest";
import { noop } from "../async/noop.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import { LeaseManager, type LeaseManagerDeps } from "./lease-manager.ts";
import { RenewalThread } from "./renewal-thread.ts";
import { WORKER_THREADS } from "./thread-host.ts";

const USUAL_MS = 3_333;
const MARK_MS = 5_500;
/** By this time, the leases have grown and the workers have found their marks. */
const SETTLED_MS = 33_000;
const END_MS = SETTLED_MS + 4 * MARK_MS;

/** A renewal thread that counts as connected, and never starts. */
class ConnectedThread extends RenewalThread {
  override get isConnected(): boolean {
    return true;
  }

  override track(): void {
    // Only the main thread's renewals are counted.
  }
}

const THREAD = new ConnectedThread({
  host: WORKER_THREADS,
  identity: { name: "worker", host: "host", startedMs: 0 },
  timers: { nowMs: () => 0, schedule: () => noop },
  urls: () => [],
  authorization: undefined,
  ca: undefined,
});

interface Scenario {
  /** The worker's place in the fleet, which decides when it starts and which random numbers it draws. */
  readonly index: number;
  readonly queueTimeoutMs?: number;
  readonly spreadMs?: number;
  readonly wallMs?: (nowMs: number) => number;
  readonly responseMs?: (sentMs: number) => number;
  readonly progressAtMs?: number;
  /** What is left of the lease of a second job that never ends, when it arrives. */
  readonly secondLeaseMs?: number;
  /** The worker also starts a job of eight seconds this often. */
  readonly shortJobEveryMs?: number;
}

/** Runs a worker with one job that never ends, and returns the times of its calls. */
function callTimes(scenario: Scenario): number[] {
  const { index, queueTimeoutMs = 29_990, progressAtMs, shortJobEveryMs = END_MS } = scenario;
  const { spreadMs = 0, wallMs = (ms) => ms, responseMs = () => 2 } = scenario;
  let nowMs = (index * 7_919) % 10_000;
  const pending = new Set<{ atMs: number; run(): void }>();
  const schedule = (delayMs: number, run: () => void) => {
    const timer = { atMs: nowMs + delayMs, run };
    pending.add(timer);
    return () => void pending.delete(timer);
  };
  const calls = new Set<number>();
  const deps: LeaseManagerDeps = {
    timers: { nowMs: () => nowMs, wallMs: () => wallMs(nowMs), schedule },
    receipts: {
      add: (_, { settle }) => {
        const sentMs = nowMs;
        calls.add(sentMs);
        schedule(responseMs(sentMs), () => settle({ outcome: "effective" }, sentMs));
      },
    },
    renewalThread: THREAD,
    random: () => ((index + 1) * Math.SQRT2) % 1,
    spreadMs: () => spreadMs,
  };
  const onLost = () => expect.unreachable("a lease was lost");
  const leases = new LeaseManager(deps, onLost, { shortensLeases: true, cancelled: noop });
  const start = (leaseMs: number): DeliveredMessage => {
    const message = { leaseMs, deadlineMs: nowMs + leaseMs } as DeliveredMessage;
    leases.track([message], undefined);
    return message;
  };
  const job = start(queueTimeoutMs);
  const { secondLeaseMs } = scenario;
  if (secondLeaseMs !== undefined) schedule(1_000, () => start(secondLeaseMs));
  const startShortJob = (): void => {
    const message = start(10_000);
    schedule(8_000, () => leases.drop(message));
    schedule(shortJobEveryMs, startShortJob);
  };
  schedule(shortJobEveryMs, startShortJob);
  if (progressAtMs !== undefined)
    schedule(progressAtMs - nowMs, () => leases.setProgress(job, "1"));
  for (;;) {
    const next = [...pending].reduce((a, b) => (b.atMs < a.atMs ? b : a));
    if (next.atMs >= END_MS - 1) return [...calls].map(Math.round);
    pending.delete(next);
    nowMs = next.atMs;
    next.run();
  }
}

function fleet(size: number, scenario: Omit<Scenario, "index"> = {}): number[][] {
  return Array.from({ length: size }, (_, index) => callTimes({ index, ...scenario }));
}

const settled = (times: number[]): number[] => times.filter((atMs) => atMs >= SETTLED_MS);
const gapsOf = (times: number[]): number[] => times.slice(1).map((ms, i) => ms - (times[i] ?? 0));
/** A lease of this length is never postponed. */
const UNPOSTPONED = { queueTimeoutMs: 24_000 };

/** Returns the largest number of calls in a tenth of a second. */
function peakOf(times: number[]): number {
  const counts = new Map<number, number>();
  for (const atMs of times) {
    const tenth = Math.floor(atMs / 100);
    counts.set(tenth, (counts.get(tenth) ?? 0) + 1);
  }
  return Math.max(...counts.values());
}

test.each([{}, { secondLeaseMs: 9_997 }, { secondLeaseMs: 9_500 }])(
  "30 workers that started at different times renew at the same marks (%o)",
  (scenario) => {
    const marks = [0, 1, 2, 3].map((i) => SETTLED_MS + i * MARK_MS);
    for (const times of fleet(30, scenario)) expect(settled(times)).toEqual(marks);
  },
);

test("10,000 workers make fewer calls than without marks, also in their busiest moment", () => {
  const usual = settled(fleet(10_000, UNPOSTPONED).flat());
  const spread = settled(fleet(10_000, { spreadMs: 19_000 }).flat());
  expect(spread.length / usual.length).toBeLessThan(0.62);
  expect(peakOf(spread) / peakOf(usual)).toBeLessThan(0.65);
});

test("workers that a burst has made late leave the marks, although no node states a spread", () => {
  const responseMs = (sentMs: number): number => (Math.round(sentMs) % MARK_MS === 0 ? 500 : 2);
  const times = fleet(1_000, { responseMs }).flat();
  // Some workers return to the marks before the end.
  expect(peakOf(settled(times))).toBeLessThan(250);
});

test.each<[string, (nowMs: number) => number]>([
  ["is an hour ahead", (ms) => ms + 3_600_123],
  ["is before 1970", (ms) => ms - 1e9],
  ["stands still", () => 1_234],
  ["jumps back and forth", (ms) => ms + 1e7 * Math.sin(ms)],
])("a long job is renewed every 3.3 to 5.6 s if the wall clock %s", (_, wallMs) => {
  const gaps = fleet(100, { wallMs }).flatMap(gapsOf);
  expect(Math.min(...gaps)).toBeGreaterThanOrEqual(USUAL_MS);
  expect(Math.max(...gaps)).toBeLessThanOrEqual(5_600);
});

test.each([
  { reason: "its lease is shorter than 25 s", ...UNPOSTPONED },
  { reason: "the cluster responds slowly", responseMs: () => 500 },
  { reason: "it reports progress", progressAtMs: 10_000 },
])("the renewals of a job are not postponed if $reason", (scenario) => {
  expect(Math.max(...fleet(100, scenario).flatMap(gapsOf))).toBeLessThanOrEqual(USUAL_MS + 1);
});

test.each([100, 2_000, 4_000])(
  "a first progress report %i ms after a mark does not wait for the next one",
  (afterMs) => {
    const times = callTimes({ index: 0, progressAtMs: SETTLED_MS + afterMs });
    expect(settled(times)[1]).toBe(SETTLED_MS + Math.max(afterMs, USUAL_MS));
  },
);

test.each([500, 3_000, 7_000, 12_000])(
  "marks add no calls to a worker that also starts a short job every %i ms",
  (shortJobEveryMs) => {
    const usual = fleet(100, { shortJobEveryMs, ...UNPOSTPONED }).flat();
    expect(fleet(100, { shortJobEveryMs }).flat().length).toBeLessThanOrEqual(usual.length);
  },
);
