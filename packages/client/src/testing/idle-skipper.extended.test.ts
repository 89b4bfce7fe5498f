/** Tests that the test cluster skips idle time, and that nothing runs late because of it. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type StartTestClusterOptions, startTestCluster } from "./start-test-cluster.ts";

const DAY_MS = 86_400_000;
const START = new Date("2027-03-01T00:00:00Z");

/** Starts a cluster with a worker that records the time of each delivery, to ten seconds. */
async function startWorking(options: StartTestClusterOptions, partitions = 1) {
  const kq = await startTestCluster({ ...options, now: START });
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.ensureQueue("jobs", { attributes: { retentionMs: 40 * DAY_MS, partitions } });
  const queue = client.queue("jobs");
  const runs: string[] = [];
  const errors: unknown[] = [];
  queue.work(() => void runs.push(kq.now().toISOString().slice(5, 18)), {
    onError: (error) => errors.push(error),
  });
  return { kq, client, queue, runs, errors };
}

describe.each([
  { nodes: 1, partitions: 1 },
  { nodes: 3, partitions: 2 },
])("with $nodes nodes", ({ nodes, partitions }) => {
  test("a month with an idle worker needs few timers, and a delayed message runs on time", async () => {
    const { kq, queue, runs, errors } = await startWorking({ nodes }, partitions);
    await queue.send({ body: "reminder", delayMs: 30 * DAY_MS });
    const schedule = vi.spyOn(kq.transport.timers, "schedule");
    await kq.advance("31d");
    expect({ runs, errors }).toEqual({ runs: ["03-31T00:00:0"], errors: [] });
    expect(schedule.mock.calls.length).toBeLessThan(1_000);
  });

  test("no run of a schedule is skipped", async () => {
    const { kq, queue, runs, errors } = await startWorking({ nodes }, partitions);
    await queue.putSchedule("nightly", { cron: "30 2 * * *", message: "report", missed: "skip" });
    await kq.advance("5d");
    expect(runs).toEqual([1, 2, 3, 4, 5].map((day) => `03-0${day}T02:30:0`));
    expect(errors).toEqual([]);
  });

  test("a send in the middle of idle time wakes the worker", async () => {
    const { kq, queue, runs } = await startWorking({ nodes }, partitions);
    kq.transport.timers.schedule(DAY_MS, () => void queue.send("late"));
    await kq.advance("2d");
    expect(runs).toEqual(["03-02T00:00:0"]);
  });

  test("until skips idle time although its condition reads from the cluster", async () => {
    const { kq, client, queue, runs } = await startWorking({ nodes }, partitions);
    await queue.send({ body: "reminder", delayMs: 3 * DAY_MS });
    await kq.until(async () => (await client.describeQueue("jobs")).delayed === 0, "4d");
    await kq.until(() => runs.length > 0);
    expect(runs).toEqual(["03-04T00:00:0"]);
  });
});

test("a rate limit releases its messages on time", async () => {
  const { kq, client, queue, runs } = await startWorking({});
  await client.setQueueAttributes("jobs", { limit: { rate: { count: 1, perMs: DAY_MS } } });
  await queue.sendBatch(["a", "b", "c"]);
  await kq.advance("4d");
  expect(runs).toEqual([1, 2, 3].map((day) => `03-0${day}T00:00:0`));
});

test("injected faults lose no run", async () => {
  const { kq, queue, runs } = await startWorking({ nodes: 3, faults: { seed: 1, deadLeaders: 5 } });
  await queue.putSchedule("nightly", { cron: "30 2 * * *", message: "report" });
  await kq.advance("5d");
  const minutes = new Set(runs.map((run) => run.slice(0, 10)));
  expect([...minutes]).toEqual([1, 2, 3, 4, 5].map((day) => `03-0${day}T02:3`));
});
