/** Generates the SQS actions on queues and move tasks. */
import type { ListMessageMoveTasksResult, StartMessageMoveTaskResult } from "@aws-sdk/client-sqs";
import { type Caller, describeFailure } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import type { Choices, Generator } from "./choices.ts";
import { describe } from "./inspection.ts";
import { fillContestedSlots, inOwnRound, type Move, redrive, redriveToFullQueue } from "./moves.ts";
import { JOBS } from "./queue-roles.ts";
import { createQueue } from "./queues.ts";
import { arnOf, callSqs, sqsGenerator, urlOf } from "./sqs-calls.ts";

/** A retention of 100 days does not fit into 32 bits of milliseconds. */
const LONG_RETENTION = { MessageRetentionPeriod: "8640000" };

/** Adds a permission to a queue's policy and removes it. Only SQS edits policies. */
export const PERMISSIONS: Generator = sqsGenerator(1, (choices) => {
  const { name } = choices.queue();
  const Label = choices.newLabel();
  return [
    onQueue("AddPermission", name, {
      Label,
      AWSAccountIds: ["111122223333"],
      Actions: ["SendMessage"],
    }),
    getAttributes(name),
    onQueue("RemovePermission", name, { Label }),
  ];
});

const TAGS = sqsGenerator(1, (choices) => {
  const { name } = choices.queue();
  return [
    onQueue("TagQueue", name, { Tags: { team: choices.newLabel(), stage: "test" } }),
    onQueue("UntagQueue", name, { TagKeys: ["stage"] }),
    onQueue("ListQueueTags", name),
  ];
});

const REDRIVE = sqsGenerator(
  2,
  (choices) => redrive(choices, (move) => runTask(move, "COMPLETED")),
  "moves",
  "dead-letters",
);

/** The generators of the SQS actions that do not name messages. */
export const SQS_QUEUE_GENERATORS: Readonly<Record<string, Generator>> = {
  CreateQueue: sqsGenerator(1, (choices) => {
    const create = action("CreateQueue", { QueueName: "extra", Attributes: attributes(choices) });
    return [create, create];
  }),
  DeleteQueue: sqsGenerator(
    1,
    (choices) => {
      const queue = choices.queue();
      return [
        onQueue("DeleteQueue", queue.name),
        getAttributes(queue.name),
        createQueue(choices, queue),
      ];
    },
    "removal",
  ),
  PurgeQueue: sqsGenerator(
    1,
    (choices) => {
      const { name } = choices.queue();
      return [onQueue("PurgeQueue", name), describe(name), onQueue("PurgeQueue", name)];
    },
    "removal",
  ),
  GetQueueUrl: sqsGenerator(1, (choices) => [
    action("GetQueueUrl", { QueueName: choices.queue().name }),
  ]),
  ListQueues: sqsGenerator(1, () => [action("ListQueues", {})]),
  GetQueueAttributes: sqsGenerator(1, (choices) => [getAttributes(choices.queue().name)]),
  SetQueueAttributes: sqsGenerator(2, (choices) => {
    const { name } = choices.queue();
    return [
      onQueue("SetQueueAttributes", name, { Attributes: attributes(choices) }),
      getAttributes(name),
    ];
  }),
  ListDeadLetterSourceQueues: sqsGenerator(
    1,
    (choices) => [
      onQueue("ListDeadLetterSourceQueues", (choices.source().deadLetters ?? JOBS).name),
    ],
    "dead-letters",
  ),
  AddPermission: PERMISSIONS,
  RemovePermission: PERMISSIONS,
  TagQueue: TAGS,
  UntagQueue: TAGS,
  ListQueueTags: TAGS,
  StartMessageMoveTask: REDRIVE,
  ListMessageMoveTasks: REDRIVE,
  CancelMessageMoveTask: sqsGenerator(
    3,
    (choices) => redriveToFullQueue(choices, (move) => runTask(move, "CANCELLED")),
    "moves",
    "max-length",
    "dead-letters",
  ),
};

function action(name: string, input: object): Step {
  return step(callText(`sqs.${name}`, input), (caller) => callSqs(caller, name, input));
}

function onQueue(name: string, queue: string, input: object = {}): Step {
  const run = (caller: Caller) => callSqs(caller, name, { QueueUrl: urlOf(queue), ...input });
  return step(callText(`sqs.${name}`, queue, input), run);
}

function getAttributes(queue: string): Step {
  return onQueue("GetQueueAttributes", queue, { AttributeNames: ["All"] });
}

function attributes(choices: Choices): object {
  const VisibilityTimeout = String(choices.duration("lease") / 1_000);
  return { VisibilityTimeout, ...(choices.uses("retention", 2) && LONG_RETENTION) };
}

function runTask(move: Move, expected: "COMPLETED" | "CANCELLED"): Step {
  const { from, destination, messagesPerSecond } = move;
  const SourceArn = arnOf(from);
  const input = { SourceArn, DestinationArn: destination && arnOf(destination) };
  const run = (caller: Caller) =>
    inOwnRound(
      caller,
      async () => {
        await fillContestedSlots(caller, move);
        return callSqs<StartMessageMoveTaskResult>(caller, "StartMessageMoveTask", {
          MaxNumberOfMessagesPerSecond: messagesPerSecond,
          ...input,
        });
      },
      async ({ TaskHandle }) => ({
        cancelled: await callSqs(caller, "CancelMessageMoveTask", { TaskHandle }).catch(
          describeFailure,
        ),
        ...(await callSqs<ListMessageMoveTasksResult>(caller, "ListMessageMoveTasks", {
          SourceArn,
        })),
      }),
    );
  return step(
    callText("sqs.startWaitAndCancelMoveTask", from, { destination, messagesPerSecond }),
    run,
    ({ Results }) =>
      Results?.[0]?.Status === expected && Results[0].ApproximateNumberOfMessagesToMove !== 0,
  );
}
