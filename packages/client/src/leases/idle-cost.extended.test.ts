/** Counts the wake-ups of a process that rarely has a job, and checks that it still reacts in time, in virtual time. */
import { expect, onTestFinished, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { withVirtualThread } from "../../test/virtual-thread.ts";
import type { Timers, Transport } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { Pulse } from "../async/pulse.ts";
import { createClient } from "../client.ts";

/** Returns timers with a pulse, and a set of the times at which they have woken the process. */
function withPulse({ nowMs, schedule }: Timers) {
  const wakeUps = new Set<number>();
  const pulse = new Pulse({
    nowMs,
    schedule: (ms, run) =>
      schedule(ms, () => {
        wakeUps.add(nowMs());
        run();
      }),
  });
  const timers: Timers = {
    nowMs,
    wallMs: nowMs,
    schedule: (ms, run) => pulse.schedule(ms, run),
    onPulse: (run) => pulse.onPulse(run),
  };
  return { timers, wakeUps };
}

/** Starts a worker that has had a job and has become idle. A job with the text "long" never ends. */
async function startIdleWorker(nodes: 1 | 3 = 1) {
  const { kq } = await startJobCluster({ visibilityTimeoutMs: 3_600_000 }, { nodes });
  const { transport, ...thread } = withVirtualThread(kq.transport);
  const { timers, wakeUps } = withPulse(transport.timers);
  // The worker would otherwise keep making calls during later tests.
  onTestFinished(() => {
    thread.main.isBlocked = true;
  });
  const seen = { pings: 0 };
  const connect: Transport["connect"] = (url, events) => {
    const ponged = (): void => {
      seen.pings += 1;
      events.ponged();
    };
    return kq.transport.connect(url, { ...events, ponged });
  };
  const client = createClient({
    endpoints: kq.endpoints,
    transport: { ...transport, timers, connect },
  });
  const queue = client.queue("q");
  const worker = queue.work(({ text }) => (text === "long" ? new Promise<void>(noop) : undefined), {
    concurrency: 10,
    onError: noop,
  });
  await queue.send("short");
  // The client closes its connections to the other nodes after half a minute.
  await kq.advance(nodes === 1 ? "5s" : "40s");
  wakeUps.clear();
  seen.pings = 0;
  return { kq, queue, worker, wakeUps, seen, ...thread };
}

test("a job every 11 s wakes the main thread about once a second, and never wakes the renewal thread", async () => {
  const { kq, queue, wakeUps, seen, counts } = await startIdleWorker(3);
  const { wakes } = counts;
  for (let job = 0; job < 5; job++) {
    await kq.advance(130);
    await queue.send("short");
    await kq.advance("11s");
  }
  expect(counts.wakes).toBe(wakes);
  // The test cluster sends no heartbeats, so an idle worker pings it every three seconds.
  expect(seen.pings).toBeLessThanOrEqual(5 * 3);
  expect(wakeUps.size).toBeLessThanOrEqual(5 * 19);
});

test("a worker with a job every two seconds keeps pinging its node between the jobs", async () => {
  const { kq, queue, seen } = await startIdleWorker(3);
  for (let job = 0; job < 10; job++) {
    await queue.send("short");
    await kq.advance("2s");
  }
  expect(seen.pings).toBeGreaterThanOrEqual(15);
});

test("a thread without leases checks every two seconds, and ends after ten minutes", async () => {
  const { kq, counts } = await startIdleWorker();
  const { checks, heartbeats } = counts;
  await kq.advance("590s");
  expect(counts).toMatchObject({
    starts: 1,
    ends: 0,
    checks: checks + 295,
    heartbeats: heartbeats + 590,
    cancelledPolls: 0,
  });
  await kq.advance("10s");
  expect(counts.ends).toBe(1);
});

test.each([-3_600_000, 3_600_000])(
  "an idle thread notices a block, and nothing else, if fake timers move the main thread's clock by %i ms",
  async (clockErrorMs) => {
    const { kq, main, counts } = await startIdleWorker();
    main.clockErrorMs = clockErrorMs;
    const { checks } = counts;
    await kq.advance("24s");
    expect(counts.checks - checks).toBeLessThanOrEqual(12);
    expect(counts.cancelledPolls).toBe(0);
    main.isBlocked = true;
    await kq.advance(5_500);
    expect(counts.cancelledPolls).toBeGreaterThan(0);
  },
);

test.each([0, 450, 900, 1_350, 1_800])(
  "a lone job that blocks the main thread keeps its lease, and the polls end within 3 s (offset: %i ms)",
  async (offsetMs) => {
    const { kq, queue, worker, main, counts, threadRenewals } = await startIdleWorker();
    // The first polls predate the thread's connection, so their jobs would get the queue's lease of an hour.
    await kq.advance(20_000 + offsetMs);
    await queue.send("long");
    await kq.until(() => worker.stats().running === 1);
    main.isBlocked = true;
    await kq.advance("3s");
    expect(counts.cancelledPolls).toBeGreaterThan(0);
    await kq.advance(3_200);
    expect(threadRenewals).toHaveLength(1);
  },
);

test("a second job wakes the renewal thread, and so does a lone job that outlasts two pulses", async () => {
  const { kq, queue, counts } = await startIdleWorker();
  const { wakes } = counts;
  await queue.sendBatch(["short", "short"]);
  await kq.advance("5s");
  expect(counts.wakes).toBe(wakes + 1);
  await queue.send("long");
  await kq.advance(2_100);
  expect(counts.wakes).toBe(wakes + 2);
});
