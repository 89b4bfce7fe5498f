/** The generators of queue programs, and the steps with which those programs start and end. */

import { ACTION_NAMES } from "../../../../../packages/server/src/api/sqs/actions/registry.ts";
import { OPERATIONS } from "../../../../../packages/server/src/broker/operations.ts";
import type { Step } from "../step.ts";
import { DRAIN_ROUNDS } from "../timing.ts";
import { TOPIC_OPERATIONS } from "../topics/table.ts";
import type { Choices, Generator, ProgramKind } from "./choices.ts";
import { DEAD_LETTER_GENERATORS } from "./dead-letters.ts";
import { EXPORT_GENERATORS } from "./exports.ts";
import { createParentQueues, FAN_IN_GENERATORS } from "./fan-in.ts";
import { FLOW_GENERATORS, FLOW_SEND_GENERATORS } from "./flows.ts";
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
import { ACT_ON_SELECTION, SELECTION_GENERATORS } from "./selections.ts";
import { SQS_MESSAGE_GENERATORS } from "./sqs-messages.ts";
import { PERMISSIONS, SQS_QUEUE_GENERATORS } from "./sqs-queues.ts";
import { GROUP_GENERATORS, KEPT_COST } from "./tenants.ts";
import { UNIQUE_SLOTS } from "./unique-slots.ts";

type QueueOperation = Exclude<keyof typeof OPERATIONS, keyof typeof TOPIC_OPERATIONS>;

/** A new row of the operation table does not compile until it has a generator. */
const OPERATION_GENERATORS: Readonly<Record<QueueOperation, Generator>> = {
  ...MESSAGE_GENERATORS,
  ...QUEUE_GENERATORS,
  ...MOVE_GENERATORS,
  ...EXPORT_GENERATORS,
  ...INSPECTION_GENERATORS,
  ...JOB_GENERATORS,
  ...SCHEDULE_GENERATORS,
  ...SELECTION_GENERATORS,
  ...GROUP_GENERATORS,
  ...FLOW_GENERATORS,
  replaceText: PERMISSIONS,
};

/** Every generator, by the name of its operation, SQS action or scenario. */
const GENERATORS: Readonly<Record<string, Generator>> = {
  ...OPERATION_GENERATORS,
  ...SQS_MESSAGE_GENERATORS,
  ...SQS_QUEUE_GENERATORS,
  ...SCENARIO_GENERATORS,
  limitedGroups: LIMITED_GROUPS,
  ...OPTION_GENERATORS,
  ...DEAD_LETTER_GENERATORS,
  actOnSelection: ACT_ON_SELECTION,
  history: HISTORY,
  uniqueSlots: UNIQUE_SLOTS,
  ...FAN_IN_GENERATORS,
  ...FLOW_SEND_GENERATORS,
  keptCost: KEPT_COST,
};

/** Programs that use queues without topics. */
export const QUEUE_PROGRAMS: ProgramKind = {
  name: "queues",
  generators: GENERATORS,
  required: [
    ...Object.keys(OPERATIONS).filter((name) => !(name in TOPIC_OPERATIONS)),
    ...ACTION_NAMES,
  ],
  openingSteps,
  closingSteps,
};

/** Creates the program's queues. */
function openingSteps(choices: Choices): Step[] {
  return [
    ...choices.queues.map((queue) => createQueue(choices, queue)),
    ...createParentQueues(choices),
  ];
}

/** Reads what the program has left. Some programs first wait until drained partitions have been removed. */
function closingSteps(choices: Choices): Step[] {
  const { getResult, explainMessage, listMoveTasks, tombstone, send } = OPERATION_GENERATORS;
  const probes = [getResult, getResult, explainMessage, listMoveTasks, tombstone, send];
  return [
    ...(choices.random.chance(1, 8) ? [endRound(DRAIN_ROUNDS)] : []),
    ...probes.flatMap(({ generate }) => generate(choices)),
    ...choices.queues.map(({ name }) => receiveAll(name)),
    endRound(),
  ];
}
