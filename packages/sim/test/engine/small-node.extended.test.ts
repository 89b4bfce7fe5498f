/** Tests a cluster of three engines in which some nodes restart with too little memory for the backlog. */
import { must } from "@kqueuey/base";
import { encodePurgeQueue, NO_REQUEST_ID } from "@kqueuey/queue";
import { encoded } from "@kqueuey/replica/testing";
import { expect, test } from "vitest";
import { GROUP } from "../../../replica/test/engine-inputs.ts";
import { jobOf, sendJobsOf } from "../../../replica/test/job-commands.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";
import { numbered, TopicCluster } from "../harness/topic-cluster.ts";

const LARGE = 100_000_000;
const SMALL = 300_000;
const BATCHES = 10;
const BATCH_SIZE = 400;

class Bench {
  readonly limits = {
    waitingPollsMax: 10,
    proposedBytesMax: 1_048_576,
    checkpointEveryBytes: LARGE,
    slowSyncMs: 600,
    memoryBytesMax: LARGE,
  };
  readonly cluster = new TopicCluster({}, { limits: this.limits });
  readonly group = this.cluster.others[0];
  readonly queue = this.cluster.create("large");
  readonly bystander = this.cluster.create("bystander");
  readonly small = this.cluster.leaderOf(this.group);
  readonly others = this.cluster.nodes.filter((node) => node !== this.small);

  /** Adds a backlog of several times the small budget. It throws if a send is refused. */
  fill(): void {
    for (let batch = 0; batch < BATCHES; batch++) {
      const jobs = numbered(BATCH_SIZE, batch * BATCH_SIZE).map((slot) => jobOf("a", { slot }));
      this.cluster.execute(sendJobsOf(this.queue, ...jobs), this.group);
      this.cluster.pass(150);
    }
  }

  checkpoint(): void {
    let left = this.cluster.nodes.length;
    for (const { engine } of this.cluster.nodes) {
      engine.replica(this.group)?.snapshot((result) => {
        if (result.ok) result.value.release();
        left -= 1;
      });
    }
    this.cluster.until(() => left === 0);
  }

  restart(memoryBytes: number, nodes: readonly ScriptedNode[] = [this.small]): void {
    this.limits.memoryBytesMax = memoryBytes;
    for (const node of nodes) node.kill();
    for (const node of nodes) node.start();
    this.cluster.pass(3_000);
  }

  purge(): void {
    const command = encoded(encodePurgeQueue, { requestId: NO_REQUEST_ID, queueId: this.queue });
    this.cluster.execute(command, this.group);
  }

  send(queue = this.bystander): void {
    this.cluster.execute(sendJobsOf(queue, jobOf("sent")), this.group);
  }

  /** Waits until the small node is ready, and makes it the leader so that it serves its own copy. */
  leadFromSmallNode(): void {
    const { cluster, small, group } = this;
    cluster.until(() => small.engine.unreadyReason() === undefined);
    const { engine } = cluster.leaderOf(group);
    engine.schedule(() => engine.replica(group)?.raft.transferLeadership(small.id));
    cluster.until(() => small.engine.replica(group)?.isServing === true);
  }

  expectFailed(): void {
    expect(this.small.engine.unreadyReason()).toMatch(/^too little memory/);
    const { engine } = this.small;
    expect(Array.from(engine.replicas(), ({ group }) => group)).toEqual([GROUP]);
    this.cluster.until(() => (this.cluster.leaderNode ?? this.small) !== this.small);
  }

  /** Drains the backlog, and checks that the small node catches up without rebuilding it. */
  expectRecoveryAfterDrain(): void {
    this.small.log.length = 0;
    this.send();
    this.purge();
    this.leadFromSmallNode();
    expect(this.small.log.join()).not.toContain("replica.suspended");
    expect(this.cluster.drain(this.bystander)).toEqual(["sent"]);
  }
}

test("a small leader refuses no send, counts as failed, and recovers once the backlog has drained", () => {
  const bench = new Bench();
  bench.restart(SMALL);
  bench.leadFromSmallNode();
  const { meter } = bench.cluster.machine(bench.group);
  bench.fill();
  bench.expectFailed();
  expect(meter.update().totals.total).toBeLessThan(2 * SMALL);
  bench.expectRecoveryAfterDrain();
});

test("a small node does not load a checkpoint that is too large, and recovers from a snapshot", () => {
  const bench = new Bench();
  bench.fill();
  bench.checkpoint();
  bench.restart(SMALL);
  bench.expectFailed();
  expect(bench.small.log.join()).toMatch(/replica\.suspended.*unloaded/);
  bench.expectRecoveryAfterDrain();
});

test("a small node keeps its data, and recovers when it restarts with more memory", () => {
  const bench = new Bench();
  bench.fill();
  bench.restart(SMALL);
  bench.expectFailed();
  bench.send(bench.queue);
  bench.restart(LARGE);
  bench.leadFromSmallNode();
  expect(bench.cluster.depths(bench.queue)).toEqual([BATCHES * BATCH_SIZE + 1]);
});

test("a small node does not load a snapshot that is too large", () => {
  const bench = new Bench();
  bench.restart(SMALL);
  bench.leadFromSmallNode();
  const replica = must(bench.small.engine.replica(bench.group), "a replica");
  bench.cluster.cut(bench.group, bench.small);
  bench.cluster.pass(3_000);
  bench.fill();
  const leader = bench.cluster.leaderOf(bench.group);
  bench.small.engine.schedule(() => replica.snapshots.query(leader.id, true));
  bench.cluster.until(() => bench.small.engine.replica(bench.group) === undefined);
  expect(replica.machine.meter.update().totals.total).toBe(0);
  bench.cluster.heal();
  bench.cluster.pass(2_000);
  bench.expectRecoveryAfterDrain();
});

test("a small node limits the queues while the quorum needs it", () => {
  const bench = new Bench();
  bench.restart(SMALL);
  bench.others[0]?.kill();
  bench.cluster.pass(3_000);
  expect(() => bench.fill()).toThrow("LIMIT_REACHED");
  expect(bench.small.engine.unreadyReason()).toBeUndefined();
});

test.each([2, 3])(
  "%i equal nodes that are far above their budget load and drain the backlog",
  (count) => {
    const bench = new Bench();
    bench.fill();
    bench.checkpoint();
    bench.restart(SMALL, [bench.small, ...bench.others].slice(0, count));
    bench.leadFromSmallNode();
    expect(bench.cluster.depths(bench.queue)).toEqual([BATCHES * BATCH_SIZE]);
    expect(() => bench.send(bench.queue)).toThrow("LIMIT_REACHED");
    bench.purge();
    bench.cluster.pass(3_000);
    bench.send(bench.queue);
  },
);
