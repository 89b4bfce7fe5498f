/** Tests that a bug in the state machine stops one data group, and that the group's messages can be salvaged. */
import { type GroupId, monotonic, must, Prng } from "@kqueuey/base";
import { type QueueId, QueueMachine } from "@kqueuey/queue";
import {
  candidateGroups,
  DirectoryVerifier,
  type EngineReply,
  type ReplicaFault,
  type Salvage,
  type VerifyResult,
} from "@kqueuey/replica";
import { afterEach, expect, test, vi } from "vitest";
import { GROUP, sendOf } from "../../../replica/test/engine-inputs.ts";
import { jobOf, sendJobsOf } from "../../../replica/test/job-commands.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";
import { TopicCluster } from "../harness/topic-cluster.ts";

const TRIGGER = "this body triggers the bug";
const KIB = 1_024;
const LIMITS = {
  waitingPollsMax: 10,
  proposedBytesMax: 1_024 * KIB,
  checkpointEveryBytes: 64 * KIB,
  slowSyncMs: 600,
};
const ORIGINAL = Object.getOwnPropertyDescriptors(QueueMachine.prototype);

afterEach(() => vi.restoreAllMocks());

/** A cluster whose queue `orders` has one message in a checkpoint and one in the log after it. */
class Scenario extends TopicCluster {
  readonly group: GroupId = this.others[0];
  readonly orders: QueueId = this.create("orders");
  readonly bystander: QueueId = this.create("bystander", { group: this.others[1] });

  constructor(containsFaults = true) {
    super({}, { limits: LIMITS, containsFaults });
    this.call(this.node, sendOf(this.orders, 100 * KIB), this.group);
    this.checkpoint(this.group);
    this.call(this.node, sendOf(this.orders), this.group);
  }

  checkpoint(group: GroupId): void {
    const { appliedIndex } = this.machine(group);
    for (const { engine } of this.nodes) {
      const replica = must(engine.replica(group), "a replica");
      replica.snapshot((made) => made.ok && made.value.release(), appliedIndex);
      this.until(() => replica.storeStats.checkpointIndex >= appliedIndex);
    }
  }

  /** Sends a message whose entry throws after it has changed the state, on all replicas or on one. */
  trigger(group = this.group, only?: QueueMachine): EngineReply | undefined {
    const apply = must(ORIGINAL.apply.value, "a method");
    vi.spyOn(QueueMachine.prototype, "apply").mockImplementation(function (
      this: QueueMachine,
      index,
      data,
      sink,
    ) {
      const operations = apply.call(this, index, data, sink);
      if (this === (only ?? this) && Buffer.from(data).includes(TRIGGER))
        throw new TypeError("a planted bug");
      return operations;
    });
    const command = sendJobsOf(this.orders, jobOf(TRIGGER));
    return this.call(this.leaderOf(group), { kind: "command", command }, group);
  }

  /** Makes the checkpoints that contain `orders` violate an invariant. */
  breakLoading(): void {
    const { orders } = this;
    const finishLoad = must(ORIGINAL.finishLoad.value, "a method");
    vi.spyOn(QueueMachine.prototype, "finishLoad").mockImplementation(function (
      this: QueueMachine,
    ) {
      return (
        finishLoad.call(this) ??
        (this.queueIds().includes(orders) ? "a planted violation" : undefined)
      );
    });
  }

  restart(): void {
    for (const node of this.nodes) node.kill();
    for (const node of this.nodes) node.start();
    this.pass(5_000);
  }

  /** Passes 4 MiB through the other queue, and returns by how much the WAL of a node has grown. */
  walGrowth(): number {
    const { disk } = this.node;
    const walBytes = (): number =>
      disk
        .files()
        .filter(({ path }) => path.startsWith("wal/"))
        .reduce((sum, { path }) => sum + disk.contents(path).length, 0);
    const before = walBytes();
    for (let round = 0; round < 40; round++) {
      this.call(this.node, sendOf(this.bystander, 100 * KIB), this.others[1]);
      expect(this.drain(this.bystander)).toHaveLength(1);
      this.pass(200);
    }
    return walBytes() - before;
  }

  /** Waits until the salvage has created a snapshot of the group of `orders`. */
  export(salvage: Salvage): void {
    let isCreated = false;
    salvage.createSnapshot(({ ok }) => {
      isCreated = ok;
    }, this.group);
    this.until(() => {
      salvage.tick(monotonic(this.cluster.world.nowMs));
      return isCreated;
    });
  }

  /** Stops a node and verifies its directory in two runs, as `kqueuey verify` does. */
  verify(node: ScriptedNode): Extract<VerifyResult, { kind: "read" }> {
    node.kill();
    const ports = { disk: node.disk.start(), crc32, digest: digest16, random: new Prng(1) };
    const run = (faults: readonly ReplicaFault[] | undefined): VerifyResult => {
      const results: VerifyResult[] = [];
      const verifier = new DirectoryVerifier(
        ports,
        () => undefined,
        (found) => results.push(found),
      );
      verifier.begin("verify", faults);
      this.until(() => {
        verifier.tick(monotonic(this.cluster.world.nowMs));
        return results.length > 0;
      });
      return must(results[0], "a result");
    };
    const first = run([]);
    const second = first.kind === "failed" ? run(first.faults) : undefined;
    if (second?.kind !== "read") throw new Error(`unexpected result: ${JSON.stringify(second)}`);
    return second;
  }
}

function expectContained(cluster: Scenario): void {
  const { group } = cluster;
  for (const node of cluster.nodes) {
    expect(cluster.call(node, sendOf(cluster.orders), group)).toMatchObject({
      code: "UNAVAILABLE",
      message: expect.stringContaining("has stopped after an internal error"),
    });
    expect(node.engine.unreadyReason()).toBeUndefined();
    expect(candidateGroups(node.engine)).not.toContain(group);
  }
  const results: unknown[] = [];
  for (const from of ["empty", ...cluster.cluster.ids] as const)
    cluster.node.engine.recovery.request({ group, from }, (result) => results.push(result));
  cluster.until(() => results.length === 4);
  for (const result of results) expect(result).toMatchObject({ code: "UNSAFE" });
  expect(cluster.walGrowth()).toBeLessThan(2_048 * KIB);
}

test("an exception in apply stops one group, also after a restart, until the bug is fixed", () => {
  const cluster = new Scenario();
  expect(cluster.trigger()).toMatchObject({ code: "UNAVAILABLE" });
  expectContained(cluster);
  cluster.restart();
  expectContained(cluster);
  vi.restoreAllMocks();
  cluster.restart();
  const texts = cluster.drain(cluster.orders);
  expect(texts.slice(0, 3).map(({ length }) => length)).toEqual([100 * KIB, 3, TRIGGER.length]);
});

test("a backup fails at once and names the stopped group", () => {
  const cluster = new Scenario();
  cluster.trigger();
  cluster.pass(5_000);
  for (const { engine } of cluster.nodes) {
    const results: unknown[] = [];
    engine.schedule(() => engine.backups.take((result) => results.push(result)));
    cluster.pass(500);
    const message = expect.stringContaining(`: group ${cluster.group} has stopped after `);
    expect(results).toMatchObject([{ code: "UNAVAILABLE", message }]);
  }
});

test("a checkpoint that violates an invariant stops one group, which keeps its data", () => {
  const cluster = new Scenario();
  cluster.breakLoading();
  cluster.restart();
  expectContained(cluster);
  vi.restoreAllMocks();
  cluster.restart();
  expect(cluster.drain(cluster.orders).map(({ length }) => length)).toEqual([100 * KIB, 3]);
});

test("a group continues without a single stopped replica, whose node is not ready", () => {
  const cluster = new Scenario();
  const { engine } = cluster.leaderOf(cluster.group);
  expect(cluster.trigger(cluster.group, cluster.machine(cluster.group))).toMatchObject({
    outcome: { kind: "sent" },
  });
  expect(engine.stoppedReplicas()).toMatchObject([{ error: "TypeError: a planted bug" }]);
  expect(engine.unreadyReason()).toContain("the replica has stopped");
});

test("a salvage has the state before the faulty entry, and names that entry", () => {
  const cluster = new Scenario();
  const node = cluster.leaderOf(cluster.group);
  cluster.trigger();
  const entry = must(node.engine.stoppedReplicas()[0]?.entry, "a faulty entry");
  const { queues, salvage } = cluster.verify(node);
  expect(queues).toContainEqual({ name: "orders", messages: 2, damaged: 0 });
  expect(salvage.incomplete).toMatchObject([{ fault: { group: cluster.group, entry } }]);
  expect(salvage.lastOf(cluster.group).index).toBe(entry - 1);
  expect(salvage.whyUnusable()).toBeUndefined();
});

test("a salvage treats a group whose checkpoint cannot be loaded as missing", () => {
  const cluster = new Scenario();
  cluster.breakLoading();
  const { salvage } = cluster.verify(cluster.node);
  expect(salvage.whyUnusable()).toContain("cannot load its checkpoint (a planted violation)");
  expect(salvage.whyUnusable({ acceptsMissing: true })).toBeUndefined();
  cluster.export(salvage);
});

test("a salvage uses the data groups of a directory whose checkpoint of group 0 cannot be loaded", () => {
  const cluster = new Scenario();
  cluster.checkpoint(GROUP);
  const node = cluster.leaderOf(cluster.group);
  vi.spyOn(QueueMachine.prototype, "finishLoad").mockReturnValueOnce("a planted violation");
  const { salvage } = cluster.verify(node);
  expect(salvage.whyUnusable({ acceptsMissing: true })).toContain("group 0 cannot load");
  vi.restoreAllMocks();
  cluster.breakLoading();
  const other = must(
    cluster.nodes.find((each) => each !== node),
    "another node",
  );
  const both = salvage.with(cluster.verify(other).salvage);
  expect(both.whyUnusable()).toBeUndefined();
  expect(both.queues).toContainEqual({ name: "orders", messages: 2, damaged: 0 });
  cluster.export(both);
});

test("an exception in group 0 is not contained", () => {
  expect(() => new Scenario().trigger(GROUP)).toThrow("a planted bug");
});

test("the simulator contains no exception by default", () => {
  expect(() => new Scenario(false).trigger()).toThrow("a planted bug");
});
