/**
 * Injects process faults: crashes, pauses, stalls and restarts. Durable data stays intact. Each injector returns false
 * if the fault was skipped.
 */
import type { NodeId } from "@kqueuey/base";
import type { CrashKind } from "../disk/disk.ts";
import type { Ground } from "./context.ts";
import type { Crash, Pause, PowerCut, RollingRestart, Stall } from "./fault.ts";

/** The time that a node gets for a graceful shutdown, in ms. */
const GRACE_MS = 300;
/** The wait between two nodes of a rolling restart, in ms. */
const RESTART_GAP_MS = 300;

/** Crashes a node immediately or before one of its next I/O requests, and restarts it later. */
export function crash(ground: Ground, strike: Crash): boolean {
  const id = ground.victim(strike);
  if (id === undefined) return false;
  const { cluster } = ground;
  const kind: CrashKind = strike.power ? "power" : "process";
  const process = cluster.process(id);
  if (strike.effect === 0) cluster.crash(id, kind);
  else {
    ground.log(id, `will crash at effect ${strike.effect}`);
    cluster.crashAtEffect(id, strike.effect, kind);
  }
  ground.fail(id, strike.lastsMs, () => {
    process?.disarm();
    ground.restart(id);
  });
  return true;
}

/** Suspends a node's process for the duration of the fault. */
export function pause(ground: Ground, strike: Pause): boolean {
  const id = ground.victim(strike);
  if (id === undefined) return false;
  ground.cluster.pause(id);
  ground.fail(id, strike.lastsMs, () => ground.cluster.resume(id));
  return true;
}

/** Suspends a process right after it reads its clock or produces a response. */
export function stall(ground: Ground, strike: Stall): boolean {
  const id = ground.victim(strike);
  const process = id === undefined ? undefined : ground.cluster.process(id);
  if (id === undefined || process === undefined) return false;
  ground.log(id, `stalls for ${strike.lastsMs} ms before ${strike.before}`);
  if (strike.before === "answer") process.stallBeforeAnswer(strike.lastsMs);
  else process.stallBeforeStep(strike.lastsMs);
  // The next response may come after the hold ends. A node that stalls that late is no worse than a slow node.
  ground.fail(id, strike.lastsMs, () => undefined);
  return true;
}

/** Briefly cuts the power of all nodes. It is skipped if any node is already faulty. */
export function powerCut(ground: Ground, strike: PowerCut): boolean {
  if (ground.budget.failed > 0) return false;
  const { cluster } = ground;
  ground.log(undefined, "power cut");
  cluster.ids.forEach((id, ordinal) => {
    cluster.crash(id, "power");
    // Stagger the restarts, in an order that differs between power cuts.
    const rank = ((ordinal * 3 + strike.atMs) % cluster.ids.length) + 1;
    const lastsMs = Math.ceil((strike.lastsMs * rank) / cluster.ids.length);
    ground.fail(id, lastsMs, () => ground.restart(id));
  });
  return true;
}

/** Restarts each node in sequence, skipping nodes that are faulty or may not fail at that time. */
export function rollingRestart(ground: Ground, strike: RollingRestart): boolean {
  if (ground.budget.failed > 0) return false;
  const restartNode = (at: number): void => {
    const id = ground.cluster.ids[at];
    if (id === undefined) return;
    if (ground.victim({ victim: id, atMs: strike.atMs }) === undefined) {
      restartNode(at + 1);
      return;
    }
    const downMs = strike.grace ? GRACE_MS + strike.lastsMs : strike.lastsMs;
    if (strike.grace) stop(ground, id);
    else ground.cluster.crash(id, "process");
    const process = strike.grace ? ground.cluster.process(id) : undefined;
    ground.fail(id, downMs, () => {
      // Kill a process that has not finished its graceful shutdown, as a supervisor would.
      if (process !== undefined && ground.cluster.process(id) === process) {
        ground.cluster.crash(id, "process");
      }
      ground.restart(id);
    });
    ground.later(downMs + RESTART_GAP_MS, () => {
      if (!ground.isOver) restartNode(at + 1);
    });
  };
  restartNode(0);
  return true;
}

/** Shuts the process down gracefully: it transfers leadership, flushes accepted writes and exits. */
function stop(ground: Ground, id: NodeId): void {
  const process = ground.cluster.process(id);
  ground.log(id, "graceful shutdown requested");
  process?.engine.beginStop();
  ground.later(GRACE_MS / 2, () => {
    if (ground.cluster.process(id) !== process || process === undefined) return;
    process.engine.stop(() => {
      if (ground.cluster.process(id) === process) ground.cluster.crash(id, "process");
    });
  });
}
