/** What workers report about themselves, as the leaders of their queue receive it. */
import { must } from "@kqueuey/base";
import type { ReportRequest } from "@kqueuey/replica";
import { afterEach, describe, expect, it, vi } from "vitest";
import { batchHandler } from "../../../../packages/client/src/index.ts";
import { QueryHandler } from "../../../../packages/replica/src/leader/query-handler.ts";
import {
  type StackCluster,
  simulate,
} from "../../../../packages/stack/src/cluster/stack-cluster.ts";
import { runScenario } from "../../../../packages/stack/test/scenarios/scenario.ts";

const HOUR_MS = 3_600_000;
const hang = (): Promise<void> => new Promise(() => undefined);
const onError = (): void => undefined;

afterEach(() => vi.restoreAllMocks());

function recordReports(): () => ReportRequest[] {
  const { mock } = vi.spyOn(QueryHandler.prototype, "submit");
  return () => mock.calls.flatMap(([, request]) => (request.kind === "report" ? request : []));
}

async function setUp(stack: StackCluster, jobs: number, partitions = 1) {
  const reports = recordReports();
  const app = stack.spawn("web-1:7", { hasRenewalThread: true });
  const client = app.client();
  await client.createQueue("jobs", { attributes: { partitions } });
  const queue = client.queue("jobs");
  for (let job = 0; job < jobs; job++) await queue.send("job");
  return { app, queue, reports, last: () => must(reports().at(-1), "a report") };
}

describe("worker reports", () => {
  it("an idle worker reports to all partitions while it is new, and then to one every two minutes", () =>
    simulate({ nodes: 3, edges: 1, secured: true }, async (stack) => {
      const { queue, reports, last } = await setUp(stack, 0, 3);
      queue.work(hang, { concurrency: 4 });
      await stack.sleep(150_000);
      expect(reports()).toHaveLength(3 + 1);
      expect(last()).toMatchObject({
        worker: { text: "web-1:7", isName: true },
        report: { host: "web-1", concurrency: 4, aborted: 0 },
      });
      expect(last().report?.uptimeMs).toBeGreaterThanOrEqual(120_000);
    }));

  it("the clients of one process are added up, until one of them closes", () =>
    simulate({}, async (stack) => {
      const { app, queue, last } = await setUp(stack, 0);
      const other = app.client();
      queue.work(hang, { concurrency: 4 });
      other.queue("jobs").work(hang, { concurrency: 3 });
      await stack.sleep(1_000);
      expect(last().report?.concurrency).toBe(7);
      await other.close();
      await stack.sleep(25_000);
      expect(last().report?.concurrency).toBe(4);
    }));

  it("many quick jobs cause one report", () =>
    simulate({}, async (stack) => {
      const { queue, reports } = await setUp(stack, 30);
      const worker = queue.work(() => undefined, { concurrency: 1, prefetch: 0 });
      await stack.sleep(15_000);
      expect(worker.stats().completed).toBe(30);
      expect(reports()).toHaveLength(1);
    }));

  it("the workers of a queue are added up, and a job in a filling batch has not started", () =>
    simulate({}, async (stack) => {
      const { queue, last } = await setUp(stack, 5);
      queue.work(hang, { concurrency: 1, prefetch: 0 });
      await stack.sleep(100);
      queue.work(batchHandler(hang, { maxMessages: 3, maxWaitMs: 20_000 }), { concurrency: 2 });
      await stack.sleep(15_000);
      expect(last().report).toMatchObject({ concurrency: 7 });
      expect(last().leases.filter(({ runningMs }) => runningMs === undefined)).toHaveLength(1);
    }));

  it("a loop with a long lease keeps reporting until it ends", () =>
    simulate({ edges: 1 }, async (stack) => {
      const { queue, reports, last } = await setUp(stack, 1);
      for await (const _ of queue.messages({ visibilityTimeoutMs: HOUR_MS })) {
        await stack.sleep(60_000);
        break;
      }
      expect(last()).toMatchObject({ report: { concurrency: 1 }, leases: [] });
      expect(last().report?.uptimeMs).toBeGreaterThan(45_000);
      const count = reports().length;
      await stack.sleep(20_000);
      expect(reports()).toHaveLength(count);
    }));

  it("a handler that outlives its lease is reported until it ends", () =>
    simulate({}, async (stack) => {
      const { app, queue, last } = await setUp(stack, 1);
      queue.work(() => app.sleep(60_000), { concurrency: 1, prefetch: 0, onError });
      await stack.sleep(1_000);
      await app.client().purgeQueue("jobs");
      await stack.sleep(55_000);
      expect(last()).toMatchObject({ report: { aborted: 1 }, leases: [] });
      expect(last().report?.uptimeMs).toBeGreaterThan(40_000);
      await stack.sleep(5_000);
      expect(last().report).toMatchObject({ aborted: 0 });
    }));

  it.each([
    { kind: "handler", handler: hang },
    { kind: "batch handler", handler: batchHandler(hang, { maxMessages: 1 }) },
  ])("a worker whose $kind ignores every timeout reports that it is stuck", ({ handler }) =>
    simulate({}, async (stack) => {
      const { queue, last } = await setUp(stack, 12);
      queue.work(handler, { concurrency: 1, handlerTimeoutMs: 100, onError });
      await stack.sleep(120_000);
      expect(last().report).toMatchObject({ concurrency: 1, aborted: 1 });
      expect(last().report?.uptimeMs).toBeGreaterThan(100_000);
    }),
  );

  it("the renewal thread reports while the event loop is blocked", () =>
    simulate({}, async (stack) => {
      const { app, queue, last } = await setUp(stack, 1);
      queue.work(hang, { concurrency: 2 });
      await stack.sleep(2_000);
      app.block(HOUR_MS);
      await stack.sleep(40_000);
      expect(last().worker.text).toBe("web-1:7");
      expect(last().report).toMatchObject({ host: "web-1", concurrency: 2 });
      expect(last().leases[0]?.runningMs).toBeGreaterThan(30_000);
    }));

  it("a new leader learns the holder and the running time from a renewal", () =>
    runScenario(async (scenario) => {
      const { stack, sim } = scenario;
      const { queue } = await setUp(stack, 1);
      queue.work(hang, { concurrency: 1, prefetch: 0 });
      await stack.sleep(5_000);
      sim.crash(await scenario.leaderOf("jobs"), "process");
      await stack.sleep(10_000);
      const { workers } = await scenario.app.client().listWorkers("jobs");
      expect(workers).toMatchObject([{ name: "web-1:7", concurrency: 1, running: 1 }]);
      expect(workers[0]?.oldestJob?.runningMs).toBeGreaterThan(12_000);
    }));

  it("a follower forwards a report in JSON, and limits its host and uptime", () =>
    runScenario(async (scenario) => {
      const { reports } = await setUp(scenario.stack, 0);
      const node = scenario.otherThan(await scenario.leaderOf("jobs"));
      const report = { host: "é".repeat(80), uptimeMs: String(2n ** 64n - 1n) };
      const statusOf = async (method: string, input: object) =>
        (await scenario.call(node, method, { queue: "jobs", ...input })).status;
      expect(await statusOf("Receive", { report, waitMs: 0 })).toBe(200);
      expect(await statusOf("Extend", { report })).toBe(200);
      expect(await statusOf("Extend", { report, queue: "missing" })).toBe(404);
      expect(await statusOf("Extend", {})).toBe(400);
      const limited = { report: { host: "é".repeat(50), uptimeMs: 2 ** 40 } };
      expect(reports()).toMatchObject([limited, limited]);
    }));
});
