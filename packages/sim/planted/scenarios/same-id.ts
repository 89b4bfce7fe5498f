/**
 * Scenario: cloned client processes generate the same request id for different sends. Each send must be stored, whether
 * it comes immediately or minutes later.
 */
import type { Violation } from "../../src/checkers/checker.ts";
import { Desk, idOf } from "../../test/harness/scripted-cluster.ts";
import { broken, NOTHING_SEEN } from "./operations.ts";

/** After this time, only the store for late retries still remembers the first request. */
const LATE_MS = 240_000;

/** Reports a send that is mistaken for a retry of a different one. */
export function sameId(): readonly Violation[] {
  const desk = new Desk();
  desk.createQueue();
  desk.send(desk.leader, "first", { id: idOf("order", 1) });
  desk.send(desk.leader, "second", { id: idOf("order", 2) });
  desk.passTime(LATE_MS);
  desk.send(desk.leader, "third", { id: idOf("order", 3) });
  let stored = 0;
  while (desk.receive(desk.leader).count > 0) stored += 1;
  if (stored === 3) return NOTHING_SEEN;
  return broken("an acknowledged send is never lost", `only ${stored} of 3 messages were stored`);
}
