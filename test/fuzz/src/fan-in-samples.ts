/** Valid commands that take parents and children through their lives. They seed the fuzzer's corpus. */
import { groupId } from "@kqueuey/base";
import { encodeClearReports, encodeReportChildren, queueId, sequence } from "@kqueuey/queue";
import { encodeCommand } from "../../../packages/queue/test/commands.ts";
import { type Driver, driverAtLevel, entryOf } from "../../../packages/queue/test/driver.ts";
import { encoded } from "../../../packages/queue/test/group-commands.ts";
import { deadLettersTo, encodeJobCommand } from "../../../packages/queue/test/job-driver.ts";

const BLOCK_BYTES = 256;
/** In the first byte of a block, these bits say that place 0 is done and place 1 has failed. */
const DONE_AND_FAILED = 0b0110;

/**
 * Returns the commands and the state that they produce. Queue 1 has two parents, queue 2 their children, and queue 3
 * the dead letters. In the end one parent is released and one still waits, and some blocks are unreported.
 */
export function fanIn(): { commands: Uint8Array[]; driver: Driver } {
  const parentAt = (at: number) => ({
    group: groupId(0),
    queueId: queueId(1),
    sequence: sequence(at),
  });
  const [large, small] = [parentAt(1), parentAt(2)];
  const bits = new Uint8Array(BLOCK_BYTES).with(0, DONE_AND_FAILED);
  const reports = [large, small].map((parent) => ({ parent, number: 0, bits }));
  const parents = [{ children: 1_030 }, { children: 2, allowFailures: true as const }];
  const children = [0, 1, 2, 1_029].map((index) => ({ place: { ...large, index } }));
  const heir = { target: 2, inheritsParent: true as const };
  const commands = [
    encodeCommand({ op: "raise", level: 10 }),
    ...[1, 3].map((queue) => encodeCommand({ op: "create", queue, attributes: {} })),
    encodeCommand({ op: "create", queue: 2, attributes: deadLettersTo(3, 1) }),
    encodeJobCommand({ op: "sendJobs", queue: 1, messages: parents }),
    encodeJobCommand({ op: "sendJobs", queue: 2, messages: children }),
    encodeCommand({ op: "receive", queue: 2, limit: 4 }),
    encodeCommand({ op: "tombstone", queue: 2, leases: [[1, 1]] }),
    encodeJobCommand({ op: "releaseJobs", queue: 2, lease: [2, 2], failure: "why" }),
    encodeJobCommand({ op: "complete", queue: 2, lease: [3, 3], messages: [heir] }),
    encodeJobCommand({ op: "complete", queue: 2, lease: [4, 4] }),
    encoded((writer) => encodeReportChildren(writer, reports)),
    encoded((writer) => encodeClearReports(writer, reports)),
    encodeCommand({ op: "receive", queue: 1, limit: 2 }),
  ];
  const driver = driverAtLevel(1);
  for (const command of commands) driver.apply(entryOf(command, 1_000));
  return { commands, driver };
}
