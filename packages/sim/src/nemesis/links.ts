/**
 * Injects network faults: partitions, links that repeatedly go down and up, slow links, and packet loss. A cut link
 * drops frames silently, whereas a broken connection notifies both ends. Each injector returns false if the fault was
 * skipped.
 */
import { type NodeId, Prng } from "@kqueuey/base";
import type {
  BreakConnections,
  Bridge,
  CutLink,
  DegradedNetwork,
  Flap,
  Isolate,
  SlowLink,
  Split,
} from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";

/** Cuts a node's incoming links, outgoing links or both. */
export function isolate(context: NemesisContext, fault: Isolate): boolean {
  const id = context.victim(fault);
  if (id === undefined) return false;
  const { network, ids } = context.cluster;
  context.log(id, `isolated (${fault.ways})`);
  const undos: (() => void)[] = [];
  for (const other of ids) {
    if (other === id) continue;
    if (fault.ways !== "out") undos.push(network.cut(other, id));
    if (fault.ways !== "in") undos.push(network.cut(id, other));
  }
  context.fail(id, fault.durationMs, () => {
    context.log(id, "no longer isolated");
    runAll(undos);
  });
  return true;
}

/** Partitions the cluster into two sides. */
export function split(context: NemesisContext, fault: Split): boolean {
  const { ids } = context.cluster;
  const order = new Prng(fault.salt).shuffle(ids);
  const most = fault.shape === "minority" ? Math.floor((ids.length - 1) / 2) : ids.length - 1;
  const side = order.slice(0, 1 + (fault.salt % most));
  const others = ids.filter((id) => !side.includes(id));
  if (fault.shape === "minority") {
    if (side.some((id) => context.budget.isFailed(id)) || !context.budget.allows(side))
      return false;
  } else if (context.budget.failed > 0) return false;
  context.log(undefined, `split: ${side.join(" ")} | ${others.join(" ")}`);
  const undos = cutBetween(context, side, others);
  if (fault.shape === "minority")
    for (const id of side) context.fail(id, fault.durationMs, () => {});
  context.healLater(fault.durationMs, () => {
    context.log(undefined, "split healed");
    runAll(undos);
  });
  return true;
}

/** Partitions all nodes but one into two sides. Each side can form a quorum only together with that bridge node. */
export function bridge(context: NemesisContext, fault: Bridge): boolean {
  const { ids } = context.cluster;
  const middle = context.resolve(fault.victim, fault.atMs);
  if (middle === undefined || ids.length < 3) return false;
  const rest = new Prng(fault.salt).shuffle(ids.filter((id) => id !== middle));
  const half = Math.ceil(rest.length / 2);
  const [one, other] = [rest.slice(0, half), rest.slice(half)];
  context.log(middle, `bridges ${one.join(" ")} | ${other.join(" ")}`);
  const undos = cutBetween(context, one, other);
  context.healLater(fault.durationMs, () => {
    context.log(undefined, "bridge healed");
    runAll(undos);
  });
  return true;
}

/** Cuts one link in one or both directions. */
export function cutLink(context: NemesisContext, fault: CutLink): boolean {
  const ends = endsOf(context, fault);
  if (ends === undefined) return false;
  const [from, to] = ends;
  const { network } = context.cluster;
  context.log(from, `cut off from ${to}${fault.both ? ", both ways" : ""}`);
  const undos = [network.cut(from, to)];
  if (fault.both) undos.push(network.cut(to, from));
  context.healLater(fault.durationMs, () => {
    context.log(from, `link to ${to} restored`);
    runAll(undos);
  });
  return true;
}

/** Alternately cuts and restores a link. */
export function flap(context: NemesisContext, fault: Flap): boolean {
  const ends = endsOf(context, fault);
  if (ends === undefined) return false;
  const [from, to] = ends;
  const { network, world } = context.cluster;
  const untilMs = world.nowMs + fault.durationMs;
  context.log(from, `link with ${to} flaps every ${fault.everyMs} ms`);
  const down = (): void => {
    if (context.isFinished || world.nowMs >= untilMs) return;
    const undos = [network.cut(from, to), network.cut(to, from)];
    context.healLater(fault.everyMs, () => {
      runAll(undos);
      if (!context.isFinished) context.later(fault.everyMs, down);
    });
  };
  down();
  return true;
}

/** Adds delay to one direction of a link. */
export function slowLink(context: NemesisContext, fault: SlowLink): boolean {
  const ends = endsOf(context, fault);
  if (ends === undefined) return false;
  const [from, to] = ends;
  context.log(from, `frames to ${to} take ${fault.delayMs} ms longer`);
  const undo = context.cluster.network.slow(from, to, fault.delayMs);
  context.healLater(fault.durationMs, undo);
  return true;
}

/** Degrades the whole network with delay, loss, duplication and reordering. */
export function degradeNetwork(context: NemesisContext, fault: DegradedNetwork): boolean {
  const { network } = context.cluster;
  const { delayMsMax, lossPer10k, duplicatePer10k, reorder } = fault;
  const delayMs = { from: 1, to: delayMsMax };
  const degraded = { delayMs, lossPer10k, duplicatePer10k, reorder };
  context.log(undefined, "network degraded");
  network.faults = degraded;
  context.healLater(fault.durationMs, () => {
    if (network.faults === degraded) network.faults = context.baselineNetwork;
  });
  return true;
}

/** Resets all connections of a node. */
export function breakConnections(context: NemesisContext, fault: BreakConnections): boolean {
  const id = context.resolve(fault.victim, fault.atMs);
  if (id === undefined || !context.cluster.isUp(id)) return false;
  context.log(id, "connections reset");
  context.cluster.network.breakConnections(id);
  return true;
}

function endsOf(
  context: NemesisContext,
  fault: { readonly from: number; readonly to: number },
): readonly [NodeId, NodeId] | undefined {
  const { ids } = context.cluster;
  const from = ids.find((id) => id === fault.from);
  const to = ids.find((id) => id === fault.to);
  return from === undefined || to === undefined || from === to ? undefined : [from, to];
}

function cutBetween(
  context: NemesisContext,
  one: readonly NodeId[],
  other: readonly NodeId[],
): (() => void)[] {
  const { network } = context.cluster;
  return one.flatMap((a) => other.flatMap((b) => [network.cut(a, b), network.cut(b, a)]));
}

function runAll(undos: readonly (() => void)[]): void {
  for (const undo of undos) undo();
}
