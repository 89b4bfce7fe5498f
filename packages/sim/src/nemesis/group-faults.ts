/** Injects the faults that concern one Raft group. Each injector returns false if the fault was skipped. */
import { type GroupId, must, type NodeId } from "@kqueuey/base";
import { GROUP } from "../cluster/cluster.ts";
import type { AdmissionCrash, CutGroup, FounderCrash, LateCommands } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";
import { crash } from "./processes.ts";

/** How often a fault checks for the situation that it waits for, in ms. */
const POLL_INTERVAL_MS = 2;
/** How long a crashed node stays down, in ms. */
const DOWN_MS = 300;
/** The time in which a group usually admits a new replica. */
const ADMISSION_MS = 500;
/** How long a leader sends delayed frames before it hands over, in ms. */
const HAND_OVER_MS = 250;

/** Cuts the traffic of one group. It destroys no data and stops no process, so it is exempt from the fault budget. */
export function cutGroup(context: NemesisContext, fault: CutGroup): boolean {
  const { cluster } = context;
  const { activeGroups, ids } = cluster;
  const group = must(activeGroups[fault.group % activeGroups.length], "an active group");
  const leader = cluster.leader(group);
  const followers = ids.filter((id) => id !== leader && cluster.replica(id, group) !== undefined);
  const victim = fault.side === "leader" ? leader : followers[fault.atMs % followers.length];
  const victims = ids.filter((id) => fault.side === "all" || id === victim);
  if (victims.length === 0) return false;
  context.log(undefined, `group ${group} is cut at node ${victims.join(" ")}`);
  const undos = victims.map((id) => cluster.network.isolateInGroup(group, id, ids));
  context.cutGroups.push(group);
  context.healLater(fault.durationMs, () => {
    context.cutGroups.splice(context.cutGroups.indexOf(group), 1);
    context.log(undefined, `group ${group} is no longer cut at node ${victims.join(" ")}`);
    for (const undo of undos) undo();
  });
  return true;
}

/** Waits until a group is being founded, and crashes its founder. */
export function crashFounder(context: NemesisContext, fault: FounderCrash): boolean {
  const { cluster } = context;
  return keepTrying(context, fault.durationMs, () => {
    const victim = cluster.layout?.groups.find(({ state }) => state === "founding")?.founder.node;
    return (
      victim !== undefined &&
      crash(context, { ...fault, kind: "crash", victim, durationMs: DOWN_MS })
    );
  });
}

/** Waits until a node learns of a new replica, and makes it restart without that knowledge once it is admitted. */
export function crashAfterAdmission(context: NemesisContext, fault: AdmissionCrash): boolean {
  const { cluster } = context;
  const isJoining = (id: NodeId): boolean =>
    cluster
      .process(id)
      ?.engine.layout?.groups.some(
        ({ id: group, state, nodes, leaving }) =>
          state === "active" &&
          leaving.length > 0 &&
          nodes.includes(id) &&
          cluster.replica(id, group) === undefined,
      ) === true;
  return keepTrying(context, fault.durationMs, () => {
    const victim = cluster.ids.find(isJoining);
    if (victim === undefined) return false;
    // A node saves its commit index with later entries. Without them, it restarts with the previous layout.
    context.log(victim, "is cut off from group 0 during its admission to a data group");
    const undo = cluster.network.isolateInGroup(GROUP, victim, cluster.ids);
    context.healLater(ADMISSION_MS + 2 * DOWN_MS, undo);
    context.later(ADMISSION_MS, () => {
      if (context.isFinished) return;
      const { atMs } = fault;
      crash(context, { kind: "crash", atMs, victim, power: true, effect: 0, durationMs: DOWN_MS });
    });
    return true;
  });
}

/** Waits until a leader has work for another group, delays its frames and replaces it. */
export function delayCommands(context: NemesisContext, fault: LateCommands): boolean {
  const { cluster } = context;
  const hasWork = (group: GroupId): boolean => {
    const machine = cluster.leadingReplica(group)?.machine;
    if (machine === undefined) return false;
    const hasRuns = [...machine.jobs.registry.lanes.values()].some(({ size }) => size > 0);
    if (fault.sender === "reconciler") return hasRuns || machine.remoteQueues.unconfirmed.size > 0;
    return !machine.transfers.isIdle;
  };
  return keepTrying(context, fault.durationMs, () => {
    const group = cluster.activeGroups.find(hasWork);
    const leader = group === undefined ? undefined : cluster.leader(group);
    const raft = leader === undefined ? undefined : cluster.replica(leader, group)?.raft;
    if (leader === undefined || raft === undefined) return false;
    const { members } = raft.membership.membership;
    const voters = members.filter(({ id, role }) => role === "voter" && id !== leader);
    // The leader keeps fast links to a quorum, which starts with its successor.
    const start = fault.atMs % Math.max(1, voters.length);
    const fast = [...voters, ...voters].slice(start, start + Math.ceil(voters.length / 2));
    const successor = fast[0]?.id;
    if (successor === undefined) return false;
    const slow = cluster.ids.filter((id) => id !== leader && !fast.some((each) => each.id === id));
    context.log(leader, `frames to node ${slow.join(" ")} take ${fault.delayMs} ms longer`);
    for (const to of slow) {
      context.healLater(HAND_OVER_MS, cluster.network.slow(leader, to, fault.delayMs));
    }
    context.later(HAND_OVER_MS, () => {
      if (!context.isFinished) cluster.replica(leader, group)?.raft.transferLeadership(successor);
    });
    return true;
  });
}

/** Repeats `inject` until it returns true, for at most `durationMs` and only in the fault phase. */
export function keepTrying(
  context: NemesisContext,
  durationMs: number,
  inject: () => boolean,
): boolean {
  const { world } = context.cluster;
  const untilMs = world.nowMs + durationMs;
  const poll = (): void => {
    if (context.isFinished || world.nowMs > untilMs) return;
    if (!inject()) context.later(POLL_INTERVAL_MS, poll);
  };
  poll();
  return true;
}
