/**
 * Scenario: the disks of both followers fill up, and in a second cluster only the leader's. Draining the queue must be
 * enough to recover.
 */
import type { Violation } from "../../src/checkers/checker.ts";
import { UnevenDisks } from "../../test/harness/uneven-disks.ts";
import { broken, NOTHING_SEEN } from "./operations.ts";

const PROMISE = "a full disk accepts sends again once space is freed";

/** Reports a cluster that does not recover from its full disks. */
export function unevenDisks(): readonly Violation[] {
  try {
    const most = new UnevenDisks(1);
    most.fill(most.followers);
    most.hurt.sendUntilFull();
    most.hurt.drain();

    const one = new UnevenDisks(1);
    const full = one.leader;
    one.fill([full]);
    one.sendMany();
    one.hurt.drain();
    return one.comesBack(full) ? NOTHING_SEEN : broken(PROMISE, `node ${full} did not catch up`);
  } catch (error) {
    return broken(PROMISE, String(error).slice(0, 100));
  }
}
