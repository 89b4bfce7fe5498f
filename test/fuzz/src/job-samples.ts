/** Valid commands that use every feature of job control. They seed the fuzzer's corpus. */
import { encodeCommand, keyOf } from "../../../packages/queue/test/commands.ts";
import { type Driver, driverAtLevel, entryOf } from "../../../packages/queue/test/driver.ts";
import {
  atOnce,
  deadLettersTo,
  encodeJobCommand,
  FIFO_QUEUE,
  JOB_COMMANDS,
  perSecond,
} from "../../../packages/queue/test/job-driver.ts";

/** Returns the commands and the state that they produce. Queue 1 is a standard queue, and queue 2 a FIFO queue. */
export function jobControl(): { commands: Uint8Array[]; driver: Driver } {
  const retry = { initialMs: 500, maxMs: 9_000, factorPercent: 200, jitterPercent: 20 };
  const groupOverrides = [{ group: "h", key: keyOf("h"), limit: atOnce(1) }];
  const limits = { limit: perSecond(50), groupLimit: perSecond(1), groupOverrides };
  const jobs = { retry, ...limits, maxMessages: 20, deadLetterExpired: true };
  const kept = { keepResultMs: 9_000, ttlMs: 3_000 };
  const grouped = ["a", "b"].map((deduplicationId) => ({ group: "g", deduplicationId, ...kept }));
  const followUps = [
    { target: 9, group: "g", isFifo: true },
    { target: 1, slot: "s" },
  ];
  const commands = [
    encodeCommand({ op: "create", queue: 1, attributes: { jobs, ...deadLettersTo(9, 2, 7) } }),
    encodeCommand({ op: "create", queue: 2, attributes: { jobs, ...FIFO_QUEUE } }),
    encodeJobCommand({ op: "sendJobs", queue: 1, messages: [kept, { group: "g" }, { slot: "s" }] }),
    encodeJobCommand({ op: "sendFifoJobs", queue: 2, messages: grouped }),
    encodeCommand({ op: "receive", queue: 1, limit: 3 }),
    encodeCommand({ op: "receive", queue: 2, limit: 2 }),
    encodeJobCommand({ op: "complete", queue: 1, lease: [1, 1], result: "r", messages: followUps }),
    encodeJobCommand({ op: "releaseJobs", queue: 1, lease: [2, 2], usesRetryPolicy: true }),
    encodeJobCommand({ op: "complete", queue: 2, lease: [1, 1] }),
    encodeCommand({ op: "receive", queue: 2, limit: 2 }),
    ...JOB_COMMANDS.map(([command]) => encodeJobCommand(command)),
  ];
  const driver = driverAtLevel(1);
  for (const command of commands) driver.apply(entryOf(command, 1_000));
  return { commands, driver };
}
