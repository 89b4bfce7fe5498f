/**
 * Scenarios: a send is repeated after its request id or deduplication key has ended, and nothing else has happened in
 * the meantime. The repetition is then a new send, and must be stored.
 */
import type { RequestId } from "@kqueuey/queue";
import type { Violation } from "../../src/checkers/checker.ts";
import { idOf, keyOf, ScriptedCluster } from "../../test/harness/scripted-cluster.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** Reports a request id that an idle group still knows after eight minutes, or has forgotten after four. */
export function idleRequestId(): readonly Violation[] {
  return checkPeriod(idOf("report"), [4 * MINUTE_MS, 8 * MINUTE_MS], ({ cluster }, ms) =>
    cluster.world.runFor(ms),
  );
}

/** Reports a deduplication key that is still known after an outage of 26 hours, or is forgotten after 23. */
export function keyAfterOutage(): readonly Violation[] {
  return checkPeriod(keyOf("report"), [23 * HOUR_MS, 26 * HOUR_MS], ({ cluster }, ms) => {
    for (const id of cluster.ids) cluster.crash(id, "power");
    cluster.world.runFor(ms);
    cluster.startAll();
    cluster.awaitLeader(30_000);
  });
}

function checkPeriod(
  id: RequestId,
  [withinMs, afterMs]: readonly [number, number],
  passTime: (sim: ScriptedCluster, ms: number) => void,
): readonly Violation[] {
  const isStoredAfter = (ms: number): boolean => {
    const sim = new ScriptedCluster({ nodes: 1, sleeps: true });
    // The leader stores the clock's anchor within this time.
    sim.cluster.world.runFor(5_000);
    sim.createQueue();
    sim.send(sim.leader, "report", { id });
    sim.acknowledge(sim.leader, sim.receive(sim.leader));
    passTime(sim, ms);
    sim.send(sim.leader, "report", { id });
    return sim.receive(sim.leader).count > 0;
  };
  if (isStoredAfter(withinMs))
    return violationOf(
      "a repeated send is stored once",
      `it was stored again after ${withinMs} ms`,
    );
  if (isStoredAfter(afterMs)) return NO_VIOLATIONS;
  return violationOf(
    "an acknowledged send is never lost",
    `a send was dropped as the duplicate of one from ${afterMs} ms earlier`,
  );
}
