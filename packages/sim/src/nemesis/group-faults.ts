/** Injects the faults that concern one Raft group. Each injector returns false if the fault was skipped. */
import { must } from "@kqueuey/base";
import type { NemesisContext } from "./context.ts";
import type { Backup, CutGroup, FounderCrash } from "./fault.ts";
import { crash } from "./processes.ts";

/** How often the layout is checked for a group that is being founded, in ms. */
const POLL_INTERVAL_MS = 2;
/** How long a crashed founder stays down, in ms. */
const FOUNDER_DOWN_MS = 300;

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
  context.healLater(fault.durationMs, () => {
    context.log(undefined, `group ${group} is no longer cut at node ${victims.join(" ")}`);
    for (const undo of undos) undo();
  });
  return true;
}

/** Captures all groups, which briefly holds their writes, and records the index of each snapshot. */
export function takeBackup(context: NemesisContext, fault: Backup): boolean {
  const { cluster } = context;
  const id = context.resolve(fault.victim, fault.atMs);
  const engine = id === undefined ? undefined : cluster.process(id)?.engine;
  if (engine?.layout === undefined) return false;
  const beganMs = cluster.world.nowMs;
  engine.schedule(() => {
    const end = engine.backups.take((result) => {
      if (result.kind === "taken") {
        const indexes = new Map(result.snapshots.map(({ group, index }) => [group, index]));
        cluster.backups.push({ beganMs, indexes });
      }
      context.log(id, `backup ${result.kind === "taken" ? "taken" : `failed: ${result.message}`}`);
      engine.schedule(() => end());
    });
    context.later(fault.durationMs, () => engine.schedule(end));
  });
  return true;
}

/** Waits until a group is being founded, and crashes its founder. */
export function crashFounder(context: NemesisContext, fault: FounderCrash): boolean {
  const { cluster } = context;
  const untilMs = cluster.world.nowMs + fault.durationMs;
  const poll = (): void => {
    if (context.isFinished || cluster.world.nowMs > untilMs) return;
    const victim = cluster.layout?.groups.find(({ state }) => state === "founding")?.founder.node;
    const hasCrashed =
      victim !== undefined &&
      crash(context, { ...fault, kind: "crash", victim, durationMs: FOUNDER_DOWN_MS });
    if (!hasCrashed) context.later(POLL_INTERVAL_MS, poll);
  };
  poll();
  return true;
}
