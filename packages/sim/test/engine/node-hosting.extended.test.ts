/** Tests how nodes found, open and drop replicas of data groups, in particular from an outdated copy of the layout. */
import { ByteWriter, groupId, logIndex, must } from "@kqueuey/base";
import { encodeDeleteQueue, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import type { RaftMessage } from "@kqueuey/raft";
import {
  controlFrame,
  decodeFrame,
  decodeRaftMessage,
  decodeRepairMessage,
  encodeRaftMessage,
  encodeRepairMessage,
  raftFrame,
} from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import { createOf, GROUP, QUEUE, sendOf } from "../../../replica/test/engine-inputs.ts";
import { groupOf, HostedGroup } from "../harness/hosted-group.ts";
import type { Frame } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

function raftMessageOf({ bytes }: Frame): RaftMessage | undefined {
  const frame = decodeFrame(bytes);
  const [packet] = frame?.kind === "raft" ? frame.packets : [];
  return packet && decodeRaftMessage(packet.message);
}

/** Lets a node receive the log of group 0 only up to `upTo`. */
function limitMetadata({ cluster }: HostedGroup, node: ScriptedNode, upTo: number): void {
  cluster.delivers = (frame) => {
    if (frame.to !== node || groupOf(frame) !== GROUP) return true;
    const append = raftMessageOf(frame);
    if (append?.kind !== "append-request") return append !== undefined;
    const entries = append.entries.filter(({ index }) => index <= upTo);
    const message = encodeRaftMessage({ ...append, entries });
    const packet = { group: GROUP, clusterTime: undefined, estimatedTime: undefined, message };
    const isBehind = (node.engine.replica(GROUP)?.raft.lastIndex ?? 0) < upTo;
    if (isBehind) node.engine.onFrame(frame.from.id, "main", Buffer.concat(raftFrame([packet])));
    return false;
  };
}

/** Restarts a node with a corrupt replica of group 0, which it then rebuilds only up to `upTo`. */
function rewindMetadata(group: HostedGroup, node: ScriptedNode, upTo: number): void {
  node.kill();
  const path = "groups/00000/current";
  node.disk.overwrite(path, 0, new Uint8Array(node.disk.contents(path).length));
  limitMetadata(group, node, upTo);
  node.start();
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
    group.until("node 1 has opened the group", () => group.status(1, abandoned) !== undefined);
    expect(group.status(1, abandoned)).toMatchObject({ probation: true, lastIndex: 0 });

    group.node(3).kill();
    group.node(3).disk.wipe();
    group.node(3).start();
    group.until("node 3 has opened the group", () => group.status(3, abandoned) !== undefined);
    expect(group.status(3, abandoned)).toMatchObject({ probation: true, lastIndex: 0 });

    cluster.delivers = () => true;
    group.until("all nodes have dropped the abandoned group", () =>
      [1, 2, 3].every((id) => group.status(id, abandoned) === undefined),
    );
  });

  test("a wiped node does not help a replica that missed its removal to become leader", () => {
    const group = new HostedGroup(5, [3, 1, 2]);
    const { cluster } = group;
    const [two, three] = [group.node(2), group.node(3)];
    const founding = group.foundedAfter + 1;
    two.kill();
    group.until("group 0 has a leader", () => cluster.leaderNode !== undefined);
    group.move([1, 4, 5]);
    three.kill();
    three.disk.wipe();
    three.start();
    limitMetadata(group, three, founding);
    // Node 2 still has the first membership, and reaches only node 3.
    const { delivers } = cluster;
    cluster.delivers = (frame) => {
      const ends = [frame.from, frame.to];
      return ends.includes(two)
        ? ends.includes(three) && groupOf(frame) !== GROUP
        : delivers(frame);
    };
    two.start();
    group.until("node 3 has opened the group", () => group.status(3) !== undefined);
    const isLeading = (id: number): boolean => group.status(id)?.role === "leader";
    expect(cluster.pass(3_000, () => isLeading(2) || isLeading(3))).toBe(false);
    expect(group.status(2)?.role).toBe("pre-candidate");
    expect(group.status(3)?.probation).toBe(true);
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
    expect(
      group
        .node(1)
        .disk.list("groups")
        .filter((name) => name.startsWith(folder)),
    ).toEqual([]);
    group.move([1, 2]);
    group.untilReady();
    group.restart(1);
    group.untilReady();
    const state = (id: number) => group.node(id).engine.replica(group.id)?.machine.stateHash();
    group.until("the replicas agree", () => state(1) === state(2));
    expect(group.call(sendOf(QUEUE))).toMatchObject({ outcome: { kind: "sent" } });
  });

  test.each([
    ["its admission", (group: HostedGroup) => group.status(3, GROUP)?.applied ?? 0],
    ["the group was founded", (group: HostedGroup) => group.foundedAfter],
  ])("a node that restarts with a layout from before %s keeps its replica", (_, indexOf) => {
    const group = new HostedGroup(3, [1, 2]);
    const three = group.node(3);
    const upTo = indexOf(group);
    group.move([1, 3]);
    rewindMetadata(group, three, upTo);
    group.until("node 3 has the old layout", () => group.status(3, GROUP)?.applied === upTo);
    const placement = must(three.engine.layout, "a layout").groups.find(
      ({ id }) => id === group.id,
    );
    expect(placement?.nodes ?? []).not.toContain(3);
    group.cluster.pass(100);
    expect(group.status(3)?.probation).toBe(false);
  });

  test("a delayed admission does not give a new replica the incarnation of a dropped one", () => {
    const group = new HostedGroup(3, [1, 2]);
    const { cluster } = group;
    const three = group.node(3);
    const admissions: Frame[] = [];
    cluster.delivers = (frame) => {
      if (frame.to === three && raftMessageOf(frame)?.kind === "readmit") admissions.push(frame);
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

describe("several groups on one node", () => {
  test("quiet groups do not keep the WAL segments that they share with a busy group", () => {
    const group = new HostedGroup(1, [1]);
    const node = group.node(1);
    const [first] = node.disk.list("wal");
    for (let count = 0; count < 5; count++) group.call(sendOf(QUEUE, 100_000));
    const writer = new ByteWriter();
    encodeDeleteQueue(writer, { requestId: NO_REQUEST_ID, queueId: QUEUE });
    group.call({ kind: "command", command: writer.take() });
    group.until("the first segment is reclaimed", () => node.disk.list("wal")[0] !== first);
  });

  test("a corrupt entry that no member can supply is declared lost without waiting for other nodes", () => {
    const group = new HostedGroup(3, [1, 2]);
    const { cluster } = group;
    const two = group.node(2);
    const name = "a-queue-whose-creation-is-corrupt";
    group.call(createOf(queueId(9), name));
    cluster.pass(200);
    two.kill();
    two.corruptLog(name);
    const asked = new Set<number>();
    cluster.delivers = (frame) => {
      const decoded = decodeFrame(frame.bytes);
      const message = decoded?.kind === "repair" ? decodeRepairMessage(decoded.message) : undefined;
      if (message?.kind !== "request") return true;
      asked.add(frame.to.id);
      const response = encodeRepairMessage({
        kind: "response",
        serial: message.serial,
        data: undefined,
      });
      const reply = controlFrame({ kind: "repair", group: group.id, message: response });
      if (frame.to.id === 1) two.engine.onFrame(frame.to.id, "bulk", Buffer.concat(reply));
      return false;
    };
    two.start();
    group.until("node 2 is running", () => two.engine.phase === "running");
    expect(asked).toContain(1);
    expect([group.status(2, GROUP)?.probation, group.status(2)?.probation]).toEqual([false, true]);
  });

  test("the leader of a data group reports once that a peer has applied entries that it lacks", () => {
    const group = new HostedGroup(2, [1, 2]);
    const { engine } = group.node(1);
    const peer = group.node(2).id;
    const report = must(engine.groups.reportOf(peer), "the peer's report");
    const replicas = report.replicas.map((each) =>
      each.group === group.id ? { ...each, applied: logIndex(1_000) } : each,
    );
    group.cluster.delivers = ({ bytes }) => decodeFrame(bytes)?.kind !== "groups";
    group.cluster.pass(10);
    engine.groups.record(peer, { ...report, replicas });
    group.cluster.pass(1_500);
    expect(group.node(1).take("error raft.entries_lost")).toEqual([
      expect.stringContaining(`{"group":${group.id},"peer":2,"applied":1000,`),
    ]);
  });

  test("replicas exchange frames only with the members of their group", () => {
    const group = new HostedGroup(3, [1, 2]);
    const receivers = new Set<number>();
    group.cluster.delivers = (frame) => {
      if (groupOf(frame) === group.id && decodeFrame(frame.bytes)?.kind !== "request")
        receivers.add(frame.to.id);
      return true;
    };
    group.restart(2);
    group.untilReady();
    expect([...receivers].sort()).toEqual([1, 2]);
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
    node.kill();
    node.disk.wipe();
    node.start();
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
