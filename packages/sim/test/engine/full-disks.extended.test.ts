/** Tests that workers drain full disks by every path, and that one queue cannot fill the disks for the others. */
import type { GrantedOutcome, QueueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { encodeCommand, keyOf } from "../../../queue/test/commands.ts";
import { GROUP } from "../../../replica/test/engine-inputs.ts";
import { completeOf, putScheduleOf } from "../../../replica/test/job-commands.ts";
import {
  BODY,
  codeOf,
  countUntilRefused,
  forwardTo,
  SmallDiskCluster,
  workerOf,
} from "../harness/small-disk-cluster.ts";

function fail({ queueId, sequences, tokens }: GrantedOutcome): Uint8Array {
  const leases = [[sequences[0] ?? 0, tokens[0] ?? 0, 0]] as const;
  return encodeCommand({ op: "fail", queue: queueId, leases });
}

function depthOf(cluster: SmallDiskCluster, queue: QueueId): number {
  return cluster.depths(queue).reduce((sum, depth) => sum + depth, 0);
}

describe("draining full disks", () => {
  const keyed = ({ sequences }: GrantedOutcome) => ({ deduplicationKey: keyOf(`${sequences[0]}`) });

  test.each([
    { what: "tiny follow-ups in the same group", text: "x", at: 0 },
    { what: "equally large follow-ups in the same group", text: BODY, at: 0 },
    { what: "equally large follow-ups in another group", text: BODY, at: 1 },
    { what: "keyed follow-ups", text: BODY, at: 1, options: keyed },
  ] as const)("jobs with $what finish once, although the target has no worker", (row) => {
    const cluster = new SmallDiskCluster();
    const jobs = cluster.create("jobs");
    const next = cluster.create("next", { group: cluster.others[row.at] });
    const count = cluster.fillUp(jobs);
    expect(cluster.sendTo(next, "x")).toBe("STORAGE_FULL");
    const worker = workerOf(jobs, forwardTo(next, row.text, "options" in row ? keyed : undefined));
    cluster.work([worker], () => depthOf(cluster, next) === count);
    expect(worker.runs).toBe(count);
    expect(cluster.drain(next)).toHaveLength(count);
    cluster.until(() => cluster.sendTo(jobs) === "stored");
  });

  test("a pipeline whose messages grow at every stage drains", () => {
    const cluster = new SmallDiskCluster();
    const first = cluster.create("first");
    const second = cluster.create("second", { group: cluster.others[1] });
    const third = cluster.create("third", { group: cluster.home });
    const count = cluster.fillUp(first);
    const head = workerOf(first, forwardTo(second, "x".repeat(20_000)));
    const tail = workerOf(third);
    const rest = [workerOf(second, forwardTo(third, "x".repeat(24_000))), tail];
    // The first stage runs alone until it has used all the room that it may.
    cluster.work([head], () => head.refusals > 0);
    cluster.work([head, ...rest], () => tail.runs === count);
    expect([head, ...rest].map(({ runs }) => runs)).toEqual([count, count, count]);
  });

  test("jobs drain although queues without workers keep two thirds of every segment", () => {
    const cluster = new SmallDiskCluster();
    const [jobs, next] = [cluster.create("jobs"), cluster.create("next")];
    const idle = cluster.create("idle", { group: cluster.home });
    const count = cluster.fillUp(jobs, idle, idle);
    cluster.work([workerOf(jobs, forwardTo(next))], () => depthOf(cluster, next) === count);
    for (const node of cluster.nodes) node.kill();
    for (const node of cluster.nodes) node.start();
    cluster.until(() => cluster.nodes.every(({ engine }) => engine.unreadyReason() === undefined));
    expect(cluster.drain(idle)).toEqual(Array.from({ length: 2 * count }, () => BODY));
  });

  test("follow-ups to a topic reach its subscribers in two groups", () => {
    const cluster = new SmallDiskCluster();
    const jobs = cluster.create("jobs");
    const subscribers = cluster.others.map((group) =>
      workerOf(cluster.subscriber(`in-${group}`, { group })),
    );
    const count = cluster.fillUp(jobs);
    const worker = workerOf(jobs, forwardTo(cluster.topicId));
    cluster.work([worker, ...subscribers], () => subscribers.every(({ runs }) => runs === count));
    expect(worker.runs).toBe(count);
  });

  test("dead letters reach another group, and a redrive brings them back", () => {
    const cluster = new SmallDiskCluster();
    const group = cluster.others[1];
    const dead = cluster.create("dead", { group });
    const jobs = cluster.create("jobs", {
      deadLetter: { queueId: dead, group, maximumReceives: 1 },
    });
    const count = cluster.fillUp(jobs);
    cluster.work([workerOf(jobs, fail)], () => depthOf(cluster, dead) === count);
    cluster.execute(encodeCommand({ op: "startMove", queue: dead, task: 1, perSecond: 10 }), group);
    cluster.until(() => depthOf(cluster, jobs) === count);
    expect(depthOf(cluster, dead)).toBe(0);
  });

  test("a sealed partition with history and results drains", () => {
    const cluster = new SmallDiskCluster();
    const jobs = cluster.create("jobs", { jobs: { historyMs: 60_000 } });
    cluster.sendOptions = { keepResultMs: 60_000 };
    const count = cluster.fillUp(jobs);
    cluster.repartition(jobs, 2);
    const worker = workerOf(jobs, (grant) => completeOf(grant, "r".repeat(1_000)));
    cluster.work([worker], () => depthOf(cluster, jobs) === 0);
    expect(worker.runs).toBe(count);
    cluster.until(() => cluster.sendTo(jobs) === "stored");
  });
});

describe("the share of the disks", () => {
  /** Passes two segments' worth of messages through a new queue, which no send may fail. */
  function expectOthersToWork(cluster: SmallDiskCluster): void {
    const small = cluster.create("small");
    for (let round = 0; round < 25; round++) {
      expect(cluster.sendTo(small)).toBe("stored");
      expect(cluster.drain(small)).toHaveLength(1);
      cluster.pass(50);
    }
  }

  test.each([undefined, 3])("only the largest queue is refused (partitions: %s)", (partitions) => {
    const cluster = new SmallDiskCluster();
    const large = cluster.create("large", { ...(partitions && { partitions }) });
    cluster.leaveFree(6);
    const count = countUntilRefused(() => {
      cluster.pass(10);
      return cluster.sendTo(large);
    });
    expect(count).toBeGreaterThan(40);
    expectOthersToWork(cluster);
    expect(cluster.drain(large)).toHaveLength(count);
    cluster.until(() => cluster.sendTo(large) === "stored");
  });

  test("the schedule of the largest queue waits, while that of another queue continues", () => {
    const cluster = new SmallDiskCluster();
    const [large, small] = [cluster.create("large"), cluster.create("small")];
    for (let sent = 0; sent < 40; sent++) cluster.sendTo(large);
    cluster.pass(200);
    cluster.leaveFree(1);
    for (const queue of [large, small])
      cluster.execute(putScheduleOf(queue, "tick", { everyMs: 1_000 }), GROUP);
    cluster.until(() => depthOf(cluster, small) === 4);
    expect(depthOf(cluster, large)).toBe(40);
  });

  test("a topic is refused before its copies fill the disks, unless a publish avoids the large queue", () => {
    const cluster = new SmallDiskCluster();
    const large = cluster.subscriber("large");
    cluster.subscriber("other");
    cluster.leaveFree(6);
    const count = countUntilRefused(() => {
      cluster.pass(50);
      return codeOf(cluster.publish([BODY], { to: ["large"] }));
    });
    expect(codeOf(cluster.publish(["x"], { to: ["other"] }))).toBe("stored");
    expectOthersToWork(cluster);
    expect(cluster.drain(large)).toHaveLength(count);
    cluster.until(() => codeOf(cluster.publish([BODY])) === "stored");
  });

  test.each(["follow-ups", "dead letters"])(
    "a queue is refused before its %s fill the disks",
    (path) => {
      const cluster = new SmallDiskCluster();
      const large = cluster.create("large");
      const deadLetter = { queueId: large, group: cluster.others[0], maximumReceives: 1 };
      const jobs = cluster.create("jobs", { deadLetter });
      const worker = workerOf(jobs, path === "follow-ups" ? forwardTo(large) : fail);
      cluster.leaveFree(6);
      countUntilRefused(() => {
        cluster.work([worker], () => depthOf(cluster, jobs) === 0);
        cluster.pass(50);
        return cluster.sendTo(jobs);
      });
      expectOthersToWork(cluster);
    },
  );

  test("a small queue keeps working on disks that other programs have nearly filled", () => {
    const cluster = new SmallDiskCluster();
    cluster.leaveFree(2);
    expectOthersToWork(cluster);
  });

  test("one small disk does not lower the share", () => {
    const cluster = new SmallDiskCluster();
    const large = cluster.create("large");
    cluster.leaveFree(5, [cluster.leaderOf(cluster.others[0])]);
    for (let sent = 0; sent < 40; sent++) {
      cluster.pass(10);
      expect(cluster.sendTo(large)).toBe("stored");
    }
  });
});
