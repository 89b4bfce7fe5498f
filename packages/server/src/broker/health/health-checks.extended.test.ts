/** Tests the health checks of whole clusters: their evidence after failovers, their reach, and their cost. */
import { describe, expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, intercept, message, numbered } from "../../../test/partition-bench.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import type { QueueAccess, QueueHealth } from "../health-api.ts";

const ALL = { queue: "", search: "", listsKinds: true };

class HealthBench extends JobBench {
  health(access?: QueueAccess, node?: MemoryNode): Promise<QueueHealth> {
    return this.run((broker) => broker.getQueueHealth(context(), ALL, access), node);
  }

  /** Sends jobs, and lets each fail once and wait ten minutes for its retry. */
  async failJobs(queue: string, count: number): Promise<void> {
    await this.sendEach(queue, numbered(queue, count));
    for (let failed = 0; failed < count; failed++) {
      const job = await this.receiveOne(queue);
      await this.release(queue, job, { failure: "database down", delayMs: 600_000 });
    }
  }

  restartAll(): void {
    const { cluster } = this;
    for (const node of cluster.nodes) {
      cluster.crash(node);
      cluster.advanceUntil("every group has a leader", () => cluster.isServing);
      cluster.restart(node);
      cluster.advanceUntil("the node is ready", () => node.engine.unreadyReason() === undefined);
    }
  }
}

const namesOf = ({ queues }: QueueHealth["failures"]) => queues.map(({ queue }) => queue);

test("a report that covers no queue claims no period in which failures were counted", async () => {
  expect((await new HealthBench().health()).countedMs).toBeUndefined();
});

describe.each([1, 2])("queues with %d partitions", (partitions) => {
  test("jobs that wait for their retry are reported after every node has restarted", async () => {
    const bench = new HealthBench();
    for (const queue of ["many", "few", "healthy"]) await bench.create(queue, { partitions });
    bench.cluster.advance(40_000);
    await bench.failJobs("many", 6);
    await bench.failJobs("few", 1);
    await bench.send("healthy", [message("later", { delayMs: 600_000 })]);
    const before = await bench.health();
    expect(before.findings).toMatchObject([{ subject: "many", cause: "every job fails" }]);
    bench.restartAll();
    const after = await bench.health();
    expect(after.findings).toMatchObject([{ subject: "many", cause: "most jobs have failed" }]);
    expect(namesOf(after.failures)).toEqual(["many", "few"]);
    expect(before.countedMs).toBeGreaterThan(35_000);
    expect(after.countedMs).toBeLessThan(35_000);
    expect(after.findings[0]?.evidenceMs).toBeLessThan(35_000);
  });

  test("a queue whose jobs a new leader has inherited is unknown, and not healthy", async () => {
    const bench = new HealthBench();
    await bench.create("q", { partitions });
    await bench.sendEach("q", ["a", "b"]);
    bench.cluster.advance(70_000);
    expect(await bench.health()).toMatchObject({ findings: [{ kind: "no_worker" }], notes: [] });
    bench.failOver("q");
    expect(await bench.health()).toMatchObject({
      findings: [],
      notes: [{ kind: "unknown", what: expect.stringMatching(/leader has changed.*: q$/) }],
      unknownCount: 1,
    });
    bench.cluster.advance(10_000);
    expect(await bench.health()).toMatchObject({ findings: [{ kind: "no_worker" }], notes: [] });
  });
});

test("a queue without a worker is not said to wait for the hold of one of its groups", async () => {
  const bench = new HealthBench();
  await bench.create("q");
  await bench.sendOne("q", "held", { groupId: "tenant" });
  await bench.release("q", await bench.receiveOne("q"), { holdGroupMs: 3_600_000 });
  await bench.sendEach("q", numbered("free", 5));
  bench.cluster.advance(70_000);
  // The first question to a leader is the one that has no earlier observation to rely on.
  bench.failOver("q");
  bench.cluster.advance(15_000);
  expect((await bench.health()).findings).toMatchObject([{ kind: "no_worker" }]);
});

test("the alerts get the symptoms that a loss hides in the diagnosis", async () => {
  const bench = new HealthBench();
  await bench.create("q", { jobs: { maxMessages: 2 } });
  await bench.sendEach("q", ["a", "b"]);
  bench.cluster.advance(70_000);
  const { findings, queuesByKind } = await bench.health();
  expect(findings).toMatchObject([{ kind: "full" }]);
  expect(queuesByKind).toMatchObject({ full: ["q"], no_worker: ["q"] });
});

test("the queues of a group that does not respond are named, and the others are judged", async () => {
  const bench = new HealthBench();
  const names = numbered("q", 4);
  for (const queue of names) await bench.create(queue, { jobs: { maxMessages: 1 } });
  for (const queue of names) await bench.sendOne(queue, "a");
  const silent = names.filter((queue) => bench.groupOf(queue) === bench.groupOf("q0"));
  const node = bench.cluster.follower;
  const refusal = { kind: "failed", code: "UNAVAILABLE", message: "no quorum" } as const;
  intercept(node, (group) => (group === bench.groupOf("q0") ? refusal : undefined));
  const health = await bench.health(undefined, node);
  expect(health).toMatchObject({ queueCount: 4, unknownCount: silent.length });
  expect(health.notes[0]?.what).toContain(`does not respond: ${silent.join(", ")}`);
  expect(health.findings.map(({ subject }) => subject)).toEqual(
    names.filter((queue) => !silent.includes(queue)),
  );
  expect(health.findings).not.toEqual([]);
});

test("a restricted key learns nothing about other queues, or about workers that it may not inspect", async () => {
  const bench = new HealthBench();
  await bench.create("own-store");
  for (const queue of ["own-jobs", "secret-jobs"])
    await bench.create(queue, { deadLetter: { queue: "own-store", maximumReceives: 2 } });
  await bench.create("secret-source", { deadLetter: { queue: "own-store", maximumReceives: 1 } });
  await bench.deadLetter("secret-source", "letter");
  for (const queue of ["own-jobs", "secret-jobs"]) await bench.failJobs(queue, 6);
  const sees = (queue: string): boolean => queue.startsWith("own-");
  expect(JSON.stringify(await bench.health())).toMatch(/database down.*secret/);
  const inspecting = await bench.health({ sees, mayInspect: sees });
  expect(inspecting).toMatchObject({ queueCount: 2, diagnosedCount: 1, failures: { count: 1 } });
  expect(JSON.stringify(inspecting)).toContain("database down");
  expect(JSON.stringify(inspecting)).not.toContain("secret");
  await bench.create("own-busy");
  await bench.sendOne("own-busy", "job");
  await bench.receiveOne("own-busy");
  bench.cluster.advance(70_000);
  const watching = await bench.health({ sees, mayInspect: () => false });
  expect(JSON.stringify(watching)).not.toMatch(/secret|database down/);
  expect(watching.notes[0]?.what).toMatch(/may not inspect their workers: own-busy$/);
});

test("concurrent callers share one check, and no check runs while nobody asks", async () => {
  const bench = new HealthBench();
  await bench.create("q");
  await bench.failJobs("q", 6);
  const node = bench.cluster.follower;
  const calls = vi.spyOn(node.engine, "call");
  const queries = () => calls.mock.calls.filter(([, { kind }]) => kind === "inspect").length;
  await bench.health(undefined, node);
  const cost = queries();
  expect(cost).toBeGreaterThan(0);
  await bench.finish(Promise.all([1, 2, 3].map(() => node.broker.getQueueHealth(context(), ALL))));
  bench.cluster.advance(60_000);
  expect(queries()).toBe(2 * cost);
});

test("a message that was sent to a dead-letter queue does not hide the dead letters behind it", async () => {
  const bench = new HealthBench();
  await bench.create("store");
  await bench.create("q", { deadLetter: { queue: "store", maximumReceives: 1 } });
  await bench.sendOne("store", "sent directly");
  await bench.deadLetter("q", "letter");
  bench.cluster.advance(70_000);
  const health = await bench.health();
  expect(health.queuesByKind).toMatchObject({ dead_letters: ["store"], no_worker: ["store"] });
  expect(namesOf(health.deadLetters)).toEqual(["store"]);
  expect(health.findings.map(({ severity }) => severity)).toEqual(["ok", "warning"]);
  expect(health.findings[1]?.what).toBe("store holds 1 dead letter");
  const access = { sees: (queue: string) => queue === "store", mayInspect: () => false };
  expect(namesOf((await bench.health(access)).deadLetters)).toEqual(["store"]);
});
