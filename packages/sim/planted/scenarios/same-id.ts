/**
 * Scenario: cloned client processes generate the same request id for different sends. Each send must be stored, whether
 * it comes immediately or minutes later.
 */
import type { Violation } from "../../src/checkers/checker.ts";
import { idOf, ScriptedCluster } from "../../test/harness/scripted-cluster.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

/** After this time, the first request has left the in-memory request table and is known only from the archive. */
const LATE_MS = 240_000;

/** Reports a send that is mistaken for a retry of a different one. */
export function sameId(): readonly Violation[] {
  const sim = new ScriptedCluster();
  sim.createQueue();
  sim.send(sim.leader, "first", { id: idOf("order", 1) });
  sim.send(sim.leader, "second", { id: idOf("order", 2) });
  sim.passTime(LATE_MS);
  sim.send(sim.leader, "third", { id: idOf("order", 3) });
  let stored = 0;
  while (sim.receive(sim.leader).count > 0) stored += 1;
  if (stored === 3) return NO_VIOLATIONS;
  return violationOf(
    "an acknowledged send is never lost",
    `only ${stored} of 3 messages were stored`,
  );
}
