/**
 * Scenario: all disks fill up and the queue is then drained. The nodes must reclaim the space and accept sends again,
 * although too little is written to the log to trigger a regular checkpoint.
 */
import type { Violation } from "../../src/checkers/checker.ts";
import { CorruptibleCluster } from "../../test/harness/corruptible-cluster.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

const SEGMENT_BYTES = 64 * 1024;
const NAMES = Array.from({ length: 400 }, (_, i) => `message-${i}`);

const PROMISE = "a full disk accepts sends again once space is freed";

/** Reports a cluster that stays full after a drain. */
export function fullThenDrained(): readonly Violation[] {
  const fixture = new CorruptibleCluster({
    cacheBytesMax: 0,
    walSegmentBytes: SEGMENT_BYTES,
    // So high that log volume alone never triggers a checkpoint.
    checkpointEveryBytes: 64 * 1024 * 1024,
  });
  const { cluster } = fixture;
  fixture.send(NAMES);
  for (const id of cluster.ids) {
    const disk = cluster.disk(id);
    const used = disk.files().reduce((sum, { bytes }) => sum + bytes, 0);
    disk.faults.capacityBytes = used + SEGMENT_BYTES / 2;
  }
  fixture.sendUntilFull();
  try {
    // Draining needs more log space than is free.
    fixture.drain();
    cluster.world.runFor(5_000);
    if (fixture.sendUntilFull() > 0) return NO_VIOLATIONS;
  } catch (error) {
    return violationOf(PROMISE, String(error).slice(0, 100));
  }
  return violationOf(PROMISE, "the drained queue still rejects sends");
}
