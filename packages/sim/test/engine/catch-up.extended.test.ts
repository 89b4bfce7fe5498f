/** Tests that a follower catches up by snapshot in a busy cluster, and that it is ready only once it has caught up. */
import { must, type NodeId } from "@kqueuey/base";
import { encodePurgeQueue, NO_REQUEST_ID } from "@kqueuey/queue";
import { decodeFrame, encoded } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import { createOf, GROUP, QUEUE, sendOf } from "../../../replica/test/engine-inputs.ts";
import { groupOf, HostedGroup } from "../harness/hosted-group.ts";
import type { Frame } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

const PURGE = encoded(encodePurgeQueue, {
  requestId: NO_REQUEST_ID,
  queueId: QUEUE,
  intervalMs: undefined,
});

/** Three nodes with a data group that node 1 leads. The follower under test leads no group that a test writes to. */
class Scene {
  readonly group = new HostedGroup(3, [1, 2, 3]);
  readonly cluster = this.group.cluster;
  readonly leader = this.group.node(1);
  readonly follower = this.group.node(this.cluster.leader === 3 ? 2 : 3);

  /** Sends a message to the data group every 100 ms, and stops early if `until` holds. */
  trickle(ms: number, until: () => boolean = () => false, bytes = 3): boolean {
    for (let left = ms; left > 0 && !until(); left -= 100) {
      this.leader.engine.call(this.group.id, sendOf(QUEUE, bytes), () => undefined);
      this.cluster.pass(100);
    }
    return until();
  }

  /** Returns true if the leader counts a node's replica of the data group as ready. */
  isCounted(node: NodeId = this.follower.id): boolean | undefined {
    const replicas = this.leader.engine.groups.reportOf(node)?.replicas;
    return replicas?.find(({ group }) => group === this.group.id)?.isCounted;
  }

  /** Returns true for a frame that carries entries of the data group to the follower. */
  isAppend(frame: Frame): boolean {
    return (
      frame.to === this.follower && groupOf(frame) === this.group.id && frame.bytes.length > 1_000
    );
  }

  /** Returns the events about the data group's snapshots that a node has logged. */
  snapshotEvents({ log }: ScriptedNode): string[] {
    const pattern = new RegExp(`^\\w+ snapshot\\.(\\w+) {"group":${this.group.id},`);
    return log.flatMap((line) => pattern.exec(line)?.[1] ?? []);
  }
}

/** A scene in which the follower returns to a backlog in the data group, while group 0 fills the shared WAL. */
class BusyScene extends Scene {
  constructor(deliversChunk: (key: string) => boolean) {
    super();
    const { cluster, group, follower } = this;
    cluster.call(this.leader, createOf(QUEUE, "busy"));
    follower.kill();
    for (let count = 0; count < 40; count++) group.call(sendOf(QUEUE, 20_000));
    cluster.pass(3_000);
    cluster.delivers = (each) => {
      const frame = each.to === follower ? decodeFrame(each.bytes) : undefined;
      if (frame?.kind !== "snapshot" || frame.group !== group.id) return true;
      // Only a chunk is this large, and its first bytes name the snapshot and the chunk's number.
      return frame.message.length < 10_000 || deliversChunk(frame.message.subarray(0, 32).join());
    };
    follower.start();
  }

  /** Writes 600 kB per second to group 0, which keeps none of it, and a tenth of that to the data group. */
  work(ms: number, until: () => boolean = () => false): boolean {
    const { engine } = this.leader;
    for (let left = ms; left > 0 && !until(); left -= 100) {
      for (let count = 0; count < 3; count++)
        engine.call(GROUP, sendOf(QUEUE, 20_000), () => undefined);
      engine.call(GROUP, { kind: "command", command: PURGE }, () => undefined);
      this.trickle(100, undefined, 6_000);
    }
    return until();
  }
}

describe("a follower that needs a snapshot", () => {
  test("one snapshot suffices although another group writes more than its size during the transfer", () => {
    // Every chunk is lost once, so each transfer takes several seconds.
    const lost = new Set<string>();
    const scene = new BusyScene((key) => lost.has(key) || !lost.add(key));
    const isReady = (): boolean => scene.follower.engine.unreadyReason() === undefined;
    expect(scene.work(20_000, isReady)).toBe(true);
    expect(scene.snapshotEvents(scene.leader)).toEqual(["sending", "sent"]);
    expect(scene.snapshotEvents(scene.follower)).toEqual(["receiving", "installed"]);
  });

  test("the leader retains a limited log for a follower whose transfer is stuck", () => {
    const scene = new BusyScene(() => false);
    const stats = () => must(scene.leader.engine.replica(scene.group.id), "a replica").storeStats;
    const { lastIndex } = stats();
    expect(scene.work(40_000, () => stats().firstIndex > lastIndex + 1)).toBe(true);
    expect(scene.follower.engine.lagReason()).toMatch("receiving a snapshot");
  });
});

describe("the readiness of a running node", () => {
  test("a follower that receives no entries is behind after ten seconds, until it has caught up", () => {
    const scene = new Scene();
    const { cluster, follower, group } = scene;
    cluster.delivers = (frame) => !scene.isAppend(frame);
    group.call(sendOf(QUEUE, 2_000));
    const isUnready = (): boolean => follower.engine.unreadyReason() !== undefined;
    expect(cluster.pass(9_900, isUnready)).toBe(false);
    expect(cluster.pass(1_500, () => scene.isCounted() === false)).toBe(true);
    expect(follower.engine.unreadyReason()).toMatch(
      `group ${group.id}: catching up: the replica lacks`,
    );
    expect(follower.engine.unreadyReason({ ignoresLag: true })).toBeUndefined();
    cluster.delivers = () => true;
    group.until("the follower counts again", () => !isUnready() && scene.isCounted() === true);
  });

  test.each(["cut off", "paused"])(
    "a node that was %s is never ready before it has what it missed",
    (fault) => {
      const scene = new Scene();
      const { cluster, follower, group } = scene;
      if (fault === "paused") follower.pause();
      cluster.delivers = ({ from, to }) => from !== follower && to !== follower;
      group.call(sendOf(QUEUE, 2_000));
      cluster.pass(15_000);
      if (fault === "paused") follower.resume();
      cluster.delivers = (frame) => !scene.isAppend(frame);
      cluster.pass(10);
      expect(cluster.pass(5_000, () => follower.engine.unreadyReason() === undefined)).toBe(false);
      expect(follower.engine.unreadyReason({ ignoresLag: true })).toBeUndefined();
      cluster.delivers = () => true;
      group.untilReady();
    },
  );

  test("a follower whose disk is stalled is behind, although it applies every entry", () => {
    const scene = new Scene();
    const { follower, group } = scene;
    Object.assign(follower.disk.faults, { slowSync: { of: 1, outOf: 1 }, slowSyncMs: 20_000 });
    expect(scene.trickle(12_000, () => scene.isCounted() === false)).toBe(true);
    expect(follower.engine.unreadyReason()).toMatch("the disk has not written them");
    follower.disk.faults.slowSyncMs = 0;
    group.untilReady();
  });

  test("no node is behind in an idle cluster, in a burst, with a slow disk or after a change of leader", () => {
    const scene = new Scene();
    const { cluster, follower, leader, group } = scene;
    const isAnyBehind = (): boolean =>
      cluster.nodes.some(({ engine }) => engine.lagReason() !== undefined);
    expect(cluster.pass(25_000, isAnyBehind), "idle").toBe(false);
    for (let count = 0; count < 50; count++) group.call(sendOf(QUEUE, 20_000));
    expect(cluster.pass(12_000, isAnyBehind), "burst").toBe(false);
    Object.assign(follower.disk.faults, { slowSync: { of: 1, outOf: 1 }, slowSyncMs: 2_000 });
    expect(
      scene.trickle(20_000, () => isAnyBehind() || !scene.isCounted()),
      "slow disk",
    ).toBe(false);
    follower.disk.faults.slowSyncMs = 0;
    cluster.pass(5_000);
    leader.engine.stepDown("shutdown");
    expect(scene.trickle(12_000, isAnyBehind), "new leader").toBe(false);
    expect(leader.engine.replica(group.id)?.isLeader).toBe(false);
  });
});
