/**
 * Injects process faults: crashes, pauses, stalls and restarts. Durable data stays intact. Each injector returns false
 * if the fault was skipped.
 */
import type { NodeId } from "@kqueuey/base";
import type { CrashKind } from "../disk/disk.ts";
import type { Crash, Pause, PowerCut, RollingRestart, Stall } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";

/** The time that a node gets for a graceful shutdown, in ms. */
const GRACE_MS = 300;
/** The wait between two nodes of a rolling restart, in ms. */
const RESTART_GAP_MS = 300;

/** Crashes a node immediately or before one of its next I/O requests, and restarts it later. */
export function crash(context: NemesisContext, fault: Crash): boolean {
  const id = context.victim(fault);
  if (id === undefined) return false;
  const { cluster } = context;
  const kind: CrashKind = fault.power ? "power" : "process";
  const process = cluster.process(id);
  if (fault.effect === 0) cluster.crash(id, kind);
  else {
    context.log(id, `will crash at effect ${fault.effect}`);
    cluster.crashAtEffect(id, fault.effect, kind);
  }
  context.fail(id, fault.durationMs, () => {
    process?.disarm();
    context.restart(id);
  });
  return true;
}

/** Suspends a node's process for the duration of the fault. */
export function pause(context: NemesisContext, fault: Pause): boolean {
  const id = context.victim(fault);
  if (id === undefined) return false;
  context.cluster.pause(id);
  context.fail(id, fault.durationMs, () => context.cluster.resume(id));
  return true;
}

/** Suspends a process right after it reads its clock or produces a response. */
export function stall(context: NemesisContext, fault: Stall): boolean {
  const id = context.victim(fault);
  const process = id === undefined ? undefined : context.cluster.process(id);
  if (id === undefined || process === undefined) return false;
  context.log(id, `stalls for ${fault.durationMs} ms before ${fault.before}`);
  if (fault.before === "response") process.stallBeforeResponse(fault.durationMs);
  else process.stallBeforeStep(fault.durationMs);
  // If the next response comes late, the stall outlasts the time for which the node counts as faulty. That is
  // acceptable, because it is no worse than a slow node.
  context.fail(id, fault.durationMs, () => undefined);
  return true;
}

/** Briefly cuts the power of all nodes. It is skipped if any node is already faulty. */
export function powerCut(context: NemesisContext, fault: PowerCut): boolean {
  if (context.budget.failed > 0) return false;
  const { cluster } = context;
  context.log(undefined, "power cut");
  cluster.ids.forEach((id, ordinal) => {
    cluster.crash(id, "power");
    // Stagger the restarts, in an order that differs between power cuts.
    const rank = ((ordinal * 3 + fault.atMs) % cluster.ids.length) + 1;
    const durationMs = Math.ceil((fault.durationMs * rank) / cluster.ids.length);
    context.fail(id, durationMs, () => context.restart(id));
  });
  return true;
}

/** Restarts each node in sequence, skipping nodes that are faulty or may not fail at that time. */
export function rollingRestart(context: NemesisContext, fault: RollingRestart): boolean {
  if (context.budget.failed > 0) return false;
  const restartNode = (at: number): void => {
    const id = context.cluster.ids[at];
    if (id === undefined) return;
    if (context.victim({ victim: id, atMs: fault.atMs }) === undefined) {
      restartNode(at + 1);
      return;
    }
    const downMs = fault.grace ? GRACE_MS + fault.durationMs : fault.durationMs;
    if (fault.grace) stop(context, id);
    else context.cluster.crash(id, "process");
    const process = fault.grace ? context.cluster.process(id) : undefined;
    context.fail(id, downMs, () => {
      // Kill a process that has not finished its graceful shutdown, as a supervisor would.
      if (process !== undefined && context.cluster.process(id) === process) {
        context.cluster.crash(id, "process");
      }
      context.restart(id);
    });
    context.later(downMs + RESTART_GAP_MS, () => {
      if (!context.isFinished) restartNode(at + 1);
    });
  };
  restartNode(0);
  return true;
}

/** Shuts the process down gracefully: it transfers leadership, flushes accepted writes and exits. */
function stop(context: NemesisContext, id: NodeId): void {
  const process = context.cluster.process(id);
  context.log(id, "graceful shutdown requested");
  process?.engine.beginStop();
  context.later(GRACE_MS / 2, () => {
    if (context.cluster.process(id) !== process || process === undefined) return;
    process.engine.stop(() => {
      if (context.cluster.process(id) === process) context.cluster.crash(id, "process");
    });
  });
}
