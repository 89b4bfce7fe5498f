/** Valid commands that redrive a shared dead-letter queue with a plan. They seed the fuzzer's corpus. */
import {
  encodeStartMove,
  NO_REQUEST_ID,
  NO_SOURCE,
  queueId,
  type RedrivePlan,
  TASK_ID_BYTES,
} from "@kqueuey/queue";
import { encodeCommand } from "../../../packages/queue/test/commands.ts";
import { type Driver, driverAtLevel, entryOf } from "../../../packages/queue/test/driver.ts";
import { encoded } from "../../../packages/queue/test/group-commands.ts";
import { deadLettersTo, encodeJobCommand } from "../../../packages/queue/test/job-driver.ts";

const STORE = 3;

/**
 * Returns the commands and the state that they produce. Queue 3 has a live message and the dead letters of queues 1 and
 * 2, the second of which is deleted. In the end one task has completed and left messages, and another is running.
 */
export function redrive(): { commands: Uint8Array[]; driver: Driver } {
  const start = (task: number, toFirst: RedrivePlan["routes"][number]["to"]): Uint8Array => {
    const routes: RedrivePlan["routes"] = [
      { source: NO_SOURCE, to: "not-dead-letter" },
      { source: { kind: "queue", id: 1 }, to: toFirst },
      { source: { kind: "raw-copy", id: 7 }, to: queueId(1) },
    ];
    return encoded((writer) =>
      encodeStartMove(writer, {
        requestId: NO_REQUEST_ID,
        queueId: queueId(STORE),
        taskId: new Uint8Array(TASK_ID_BYTES).fill(task),
        destination: undefined,
        perSecond: 2,
        plan: { before: 6, routes, rest: "source-deleted" },
      }),
    );
  };
  const send = (queue: number): Uint8Array =>
    encodeJobCommand({ op: "sendJobs", queue, messages: [{}, { slot: "s" }] });
  const commands = [
    encodeCommand({ op: "raise", level: 11 }),
    encodeCommand({ op: "create", queue: STORE, attributes: {} }),
    send(STORE),
    ...[1, 2].flatMap((queue) => [
      encodeCommand({ op: "create", queue, attributes: deadLettersTo(STORE, 1) }),
      send(queue),
      encodeCommand({ op: "receive", queue, limit: 2, visibilityMs: 0 }),
    ]),
    encodeCommand({ op: "delete", queue: 2 }),
    start(1, "not-allowed"),
    send(1),
    start(2, queueId(1)),
  ];
  const driver = driverAtLevel(1);
  for (const [at, command] of commands.entries()) driver.apply(entryOf(command, 1_000 * (at + 1)));
  return { commands, driver };
}
