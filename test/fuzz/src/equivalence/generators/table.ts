/** The table of all generators, and the steps with which every program starts and ends. */

import { ACTION_NAMES } from "../../../../../packages/server/src/api/sqs/actions/registry.ts";
import { OPERATIONS } from "../../../../../packages/server/src/broker/operations.ts";
import type { Step } from "../step.ts";
import { DRAIN_ROUNDS } from "../timing.ts";
import type { Choices, Generator } from "./choices.ts";
import { DEAD_LETTER_GENERATORS } from "./dead-letters.ts";
import { HISTORY } from "./history.ts";
import { endRound, INSPECTION_GENERATORS } from "./inspection.ts";
import { JOB_GENERATORS } from "./jobs.ts";
import { LIMITED_GROUPS } from "./limited-groups.ts";
import { OPTION_GENERATORS } from "./message-options.ts";
import { MESSAGE_GENERATORS, receiveAll } from "./messages.ts";
import { MOVE_GENERATORS } from "./moves.ts";
import { createQueue, QUEUE_GENERATORS } from "./queues.ts";
import { SCENARIO_GENERATORS } from "./scenarios.ts";
import { SCHEDULE_GENERATORS } from "./schedules.ts";
import { SQS_MESSAGE_GENERATORS } from "./sqs-messages.ts";
import { PERMISSIONS, SQS_QUEUE_GENERATORS } from "./sqs-queues.ts";

/** A new row of the operation table does not compile until it has a generator. */
const OPERATION_GENERATORS: Readonly<Record<keyof typeof OPERATIONS, Generator>> = {
  ...MESSAGE_GENERATORS,
  ...QUEUE_GENERATORS,
  ...MOVE_GENERATORS,
  ...INSPECTION_GENERATORS,
  ...JOB_GENERATORS,
  ...SCHEDULE_GENERATORS,
  replaceText: PERMISSIONS,
};

/** Every generator, by the name of its operation, SQS action or scenario. */
export const GENERATORS: Readonly<Record<string, Generator>> = {
  ...OPERATION_GENERATORS,
  ...SQS_MESSAGE_GENERATORS,
  ...SQS_QUEUE_GENERATORS,
  ...SCENARIO_GENERATORS,
  limitedGroups: LIMITED_GROUPS,
  ...OPTION_GENERATORS,
  ...DEAD_LETTER_GENERATORS,
  history: HISTORY,
};

/** The operations and SQS actions that the product has. Each must have an effect in some program of the full suite. */
export const REQUIRED: readonly string[] = [...Object.keys(OPERATIONS), ...ACTION_NAMES];

/** Creates the program's queues. */
export function openingSteps(choices: Choices): Step[] {
  return choices.queues.map((queue) => createQueue(choices, queue));
}

/** Reads what the program has left. Some programs first wait until drained partitions have been removed. */
export function closingSteps(choices: Choices): Step[] {
  const { getResult, explainMessage, listMoveTasks, tombstone, send } = OPERATION_GENERATORS;
  const probes = [getResult, getResult, explainMessage, listMoveTasks, tombstone, send];
  return [
    ...(choices.random.chance(1, 8) ? [endRound(DRAIN_ROUNDS)] : []),
    ...probes.flatMap(({ generate }) => generate(choices)),
    ...choices.queues.map(({ name }) => receiveAll(name)),
    endRound(),
  ];
}
