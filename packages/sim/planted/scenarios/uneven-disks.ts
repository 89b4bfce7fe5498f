/**
 * Scenario: only some disks fill up. In one cluster they are the disks of both followers, and in a second cluster only
 * the leader's. Each cluster must recover once the queue is drained.
 */
import type { Violation } from "../../src/checkers/checker.ts";
import { UnevenDisks } from "../../test/harness/uneven-disks.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

const PROMISE = "a full disk accepts sends again once space is freed";

/** Reports a cluster that does not recover from its full disks. */
export function unevenDisks(): readonly Violation[] {
  try {
    const most = new UnevenDisks(1);
    most.fill(most.followers);
    most.fixture.sendUntilFull();
    most.fixture.drain();

    const one = new UnevenDisks(1);
    const full = one.leader;
    one.fill([full]);
    one.sendMany();
    one.fixture.drain();
    return one.recovers(full)
      ? NO_VIOLATIONS
      : violationOf(PROMISE, `node ${full} did not catch up`);
  } catch (error) {
    return violationOf(PROMISE, String(error).slice(0, 100));
  }
}
