/**
 * Checks the engine's scheduling. The engine runs a replica only for an input or at its deadline, and a leader's
 * background tasks only after a change. Work that it overlooks would wait for the next tick, which no history shows as
 * a violation, so the simulator looks for such work after every run that does not ask for another one.
 */
import { assert } from "@kqueuey/base";
import { type NodeEngine, type Replica, wasRaftCalled } from "@kqueuey/replica";

/** The wall clock may drift 10 ms from the node's clock, in either direction, before the engine looks again. */
const DEADLINE_TOLERANCE_MS = 20;

/** Faults and tests call Raft between two runs. The server uses `engine.schedule`, which counts as an input. */
export function recordDirectCalls(engine: NodeEngine): void {
  for (const replica of engine.replicas()) if (wasRaftCalled(replica)) replica.recordInput();
}

/** Fails an assertion if a replica that the engine will skip has work, or a deadline that the engine does not know. */
export function checkSkippedWork(engine: NodeEngine): void {
  if (engine.phase !== "running") return;
  for (const replica of engine.replicas()) {
    // A quiescent node asks its replicas for their timers before each sleep.
    const work =
      replica.findOverdueWork() ?? (engine.isQuiescent ? undefined : unscheduledWorkOf(replica));
    if (work !== undefined) assert(false, `the engine skipped ${work} in group ${replica.group}`);
  }
}

function unscheduledWorkOf(replica: Replica): string | undefined {
  const { hasInput, dueMs } = replica.schedule;
  if (hasInput) return "an input";
  return dueMs > replica.nextDeadlineMs() + DEADLINE_TOLERANCE_MS ? "a deadline" : undefined;
}
