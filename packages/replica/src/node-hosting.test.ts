/** Tests how nodes found, open and drop replicas of data groups, in particular from an outdated copy of the layout. */
import { groupId, must } from "@kqueuey/base";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { describe, expect, test } from "vitest";
import { type EngineNode, type Frame, GROUP, QUEUE, sendOf } from "../test/engine-cluster.ts";
import { groupOf, HostedGroup } from "../test/hosted-group.ts";
import { decodeFrame } from "./wire/frame.ts";
import { decodeRaftMessage } from "./wire/raft-message.ts";

function groupFolders({ disk }: EngineNode): string[] {
  let names: string[] = [];
  disk.list("groups", (listed) => {
    if (listed.ok) names = listed.value.map(({ name }) => name);
  });
  disk.run();
  return names;
}

function isAdmission({ bytes }: Frame): boolean {
  const frame = decodeFrame(bytes);
  const [packet] = frame?.kind === "raft" ? frame.packets : [];
  return packet !== undefined && decodeRaftMessage(packet.message)?.kind === "readmit";
}

/** Makes a node lose its replica of group 0, and then receive only the first `entries` entries of that group. */
function rewindMetadata(group: HostedGroup, node: EngineNode, entries: number): void {
  group.cluster.kill(node);
  node.disk.crash();
  node.disk.contents("groups/00000/current").fill(0);
  group.cluster.delivers = (frame) =>
    frame.to !== node ||
    groupOf(frame) !== GROUP ||
    (group.status(node.id, GROUP)?.applied ?? 0) < entries;
  group.cluster.start(node);
}

describe("founding a group", () => {
  test("a wiped founder that replays the founding placement does not create the group again", () => {
    const group = new HostedGroup(3, [3, 1, 2]);
    const { cluster } = group;
    const abandoned = groupId(group.layout.nextGroup);
    // Without replication the new group stays in state `founding`, and the planner does not learn of the restart.
    cluster.delivers = (frame) =>
      groupOf(frame) !== abandoned && decodeFrame(frame.bytes)?.kind !== "groups";
    group.addPlacement([3, 1, 2]);
    group.until("the founder leads", () => group.status(3, abandoned)?.role === "leader");
    expect(group.status(1, abandoned)).toMatchObject({ probation: true, lastIndex: 0 });
    if (cluster.leader?.id === 3) group.node(3).engine.stepDown("loop-delay");
    group.until("node 3 does not lead group 0", () => (cluster.leader?.id ?? 3) !== 3);
    const stale = must(cluster.leader?.engine.groups.reportOf(group.node(3).id), "a report");

    cluster.kill(group.node(3));
    group.node(3).disk = new MemoryDisk();
    cluster.start(group.node(3));
    group.until("node 3 has opened the group", () => group.status(3, abandoned) !== undefined);
    expect(group.node(3).engine.groups.reportOf(group.node(3).id)?.boot).not.toBe(stale.boot);
    expect(group.status(3, abandoned)).toMatchObject({ probation: true, lastIndex: 0 });

    cluster.delivers = () => true;
    group.until("all nodes have dropped the abandoned group", () =>
      [1, 2, 3].every((id) => group.status(id, abandoned) === undefined),
    );
  });

  test("a wiped node does not help a replica that missed its removal to become leader", () => {
    const group = new HostedGroup(5, [1, 2, 3]);
    const { cluster } = group;
    const [two, three] = [group.node(2), group.node(3)];
    cluster.kill(two);
    group.until("group 0 has a leader", () => cluster.leader !== undefined);
    group.move([1, 3, 4]);
    group.move([1, 4, 5]);
    group.move([1, 3, 5]);
    cluster.kill(three);
    three.disk = new MemoryDisk();
    // Node 2 still has the first membership and layout, and reaches only node 3, which gets nothing from the group.
    cluster.delivers = (frame) => {
      const ends = [frame.from, frame.to];
      if (ends.includes(two)) return ends.includes(three) && groupOf(frame) !== GROUP;
      return !ends.includes(three) || groupOf(frame) !== group.id;
    };
    cluster.start(three);
    cluster.start(two);
    group.until("node 3 has opened the group", () => group.status(3) !== undefined);
    expect(cluster.pass(5_000, () => group.status(2)?.role === "leader")).toBe(false);
    expect(group.status(2)?.role).toBe("pre-candidate");
    expect(group.status(3)).toMatchObject({ probation: true });
  });

  test("a replica learns the membership from its own log after a restart without a layout", () => {
    const group = new HostedGroup(3, [1, 2, 3]);
    rewindMetadata(group, group.node(2), 0);
    group.until("node 2 is running", () => group.node(2).engine.phase === "running");
    expect(group.node(2).engine.layout).toBeUndefined();
    expect(group.status(2, GROUP)?.probation).toBe(true);
    expect(group.status(2)?.probation).toBe(false);
    expect(group.status(2)?.membership.members.map(({ id }) => id)).toEqual([1, 2, 3]);
  });
});

describe("dropping a replica", () => {
  test("a removed replica is deleted, and the group can return to the node", () => {
    const group = new HostedGroup(3, [1, 2]);
    const folder = String(group.id).padStart(5, "0");
    for (let count = 0; count < 40; count++) group.call(sendOf(QUEUE, 20_000));
    group.move([2, 3]);
    group.until("node 1 has dropped its replica", () => group.status(1) === undefined);
    expect(groupFolders(group.node(1)).filter((name) => name.startsWith(folder))).toEqual([]);
    group.move([1, 2]);
    group.untilReady();
    group.restart(1);
    group.untilReady();
    const state = (id: number) => group.node(id).engine.replica(group.id)?.machine.stateHash();
    group.until("the replicas agree", () => state(1) === state(2));
    expect(group.call(sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
  });

  test("a node with a layout from before its admission keeps its replica", () => {
    const group = new HostedGroup(3, [1, 2]);
    const { cluster } = group;
    const three = group.node(3);
    // Node 3 stops following group 0 just after it was admitted to the data group, and so learns of the admission.
    const before = must(three.engine.replica(GROUP)?.machine.layout, "the stored layout");
    group.move([1, 3]);
    group.untilReady();
    cluster.delivers = (frame) => frame.to !== three || groupOf(frame) !== GROUP;
    const machine = must(three.engine.replica(GROUP)?.machine, "group 0's state");
    Object.defineProperty(machine, "layout", { value: before });
    expect(three.engine.layout?.groups.at(-1)?.nodes).toEqual([1, 2]);
    expect(cluster.pass(1_000, () => group.status(3) === undefined)).toBe(false);
  });

  test("a delayed admission does not give a new replica the incarnation of a dropped one", () => {
    const group = new HostedGroup(3, [1, 2]);
    const { cluster } = group;
    const three = group.node(3);
    const admissions: Frame[] = [];
    cluster.delivers = (frame) => {
      if (frame.to === three && isAdmission(frame)) admissions.push(frame);
      return true;
    };
    group.move([1, 3]);
    group.move([1, 2]);
    group.until("node 3 has dropped its replica", () => group.status(3) === undefined);
    cluster.delivers = (frame) => frame.to !== three || groupOf(frame) !== group.id;
    group.beginMove([1, 3]);
    group.until("node 3 has a new replica", () => group.status(3) !== undefined);
    const { from, channel, bytes } = must(admissions[0], "an admission");
    three.engine.onFrame(from.id, channel, bytes);
    cluster.pass(100);
    expect(group.status(3)?.probation).toBe(true);
    cluster.delivers = () => true;
    group.until("the move is complete", () => group.placement.leaving.length === 0);
  });
});

describe("readiness with data groups", () => {
  test("a node that is still copying a group is not ready", () => {
    const group = new HostedGroup(3, [1, 2]);
    const { cluster } = group;
    const three = group.node(3);
    cluster.delivers = (frame) => frame.to !== three || groupOf(frame) !== group.id;
    group.beginMove([1, 3]);
    cluster.pass(2_000);
    expect(three.engine.unreadyReason()).toMatch(`group ${group.id}: in probation`);
    cluster.delivers = () => true;
    group.until("node 3 is ready", () => three.engine.unreadyReason() === undefined);
    expect(group.status(3)?.membership.members).toContainEqual(
      expect.objectContaining({ id: 3, role: "voter" }),
    );
  });

  test("a restarted node that is leaving a group is not ready until it counts in the group", () => {
    const group = new HostedGroup(3, [1, 2]);
    const { cluster } = group;
    cluster.delivers = (frame) => frame.to.id === 1 || groupOf(frame) !== group.id;
    group.beginMove([1, 3]);
    group.restart(2);
    cluster.pass(5_000);
    expect(group.node(2).engine.unreadyReason()).toMatch(`group ${group.id}: no leader`);
  });

  test("a node of a new cluster is ready only when its groups are active", () => {
    const group = new HostedGroup(1, [1]);
    const node = group.node(1);
    group.cluster.kill(node);
    node.disk = new MemoryDisk();
    group.cluster.start(node);
    group.untilReady();
    expect(node.engine.layout?.groups.map(({ state }) => state)).toEqual(["active"]);
  });

  test("a learner of group 0 is ready, also after a restart", () => {
    const group = new HostedGroup(6, [1]);
    const learner = () =>
      group.status(1, GROUP)?.membership.members.find(({ role }) => role === "learner");
    group.until("group 0 has a learner", () => learner() !== undefined);
    group.restart(must(learner(), "the learner").id);
    group.untilReady();
    expect(learner()).toBeDefined();
  });
});
