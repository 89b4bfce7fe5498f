/**
 * Generates the native calls for move tasks. A task runs in the background, so a step waits until it has finished,
 * is blocked by a full queue or waits for its rate limit. The step leaves no task running.
 */
import { moveTasksOf } from "../../../../../packages/client/src/internal.ts";
import { type Caller, describeFailure } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import { DRIFT_MS_MAX, ROUND_MS } from "../timing.ts";
import { anyMessage, plainMessage } from "./arguments.ts";
import type { Choices, Generator } from "./choices.ts";
import { exportAll } from "./exports.ts";
import { readAllQueues } from "./inspection.ts";
import { failOnce } from "./jobs.ts";
import { isNotEmpty, send } from "./messages.ts";
import { JOBS } from "./queue-roles.ts";
import { maybeRepartition } from "./queues.ts";

/** The queue whose messages a task moves, and their destination. Without one, dead letters return to their sources. */
export interface Move {
  readonly from: string;
  readonly destination?: string;
  readonly messagesPerSecond?: number;
  /** Whether dead letters of several queues may compete for a slot in the destination. */
  readonly sharesSlots?: boolean;
}

/** The generators of the operations on move tasks. */
export const MOVE_GENERATORS = {
  startMoveTask: {
    weight: 2,
    needs: ["moves"],
    generate: (choices) => redrive(choices, (move) => runTask(move, "completed")),
  },
  cancelMoveTask: {
    weight: 3,
    needs: ["moves", "max-length"],
    generate: (choices) => redriveToFullQueue(choices, (move) => runTask(move, "cancelled")),
  },
  listMoveTasks: {
    weight: 2,
    needs: ["moves"],
    generate(choices) {
      const { name } = choices.source().deadLetters ?? JOBS;
      return [
        step(
          callText("listMoveTasks", name),
          ({ client }) => moveTasksOf(client).listMoveTasks(name),
          isNotEmpty,
        ),
      ];
    },
  },
} satisfies Record<string, Generator>;

/** The steps that dead-letter some messages and then move the messages of the dead-letter queue. */
export function redrive(choices: Choices, createStep: (move: Move) => Step): Step[] {
  const queue = choices.source();
  const { kind, name, deadLetters = queue } = queue;
  // A message without a source fails a task, and the order of the queue would decide what has moved by then.
  const returns = kind !== "grouped" && choices.random.chance(1, 2) && !choices.has("removal");
  const destination = kind === "grouped" ? JOBS.name : name;
  const isShared = choices.sources.some(
    (each) => each !== queue && each.deadLetters === deadLetters,
  );
  const sharesSlots = isShared && choices.has("slots");
  return [
    ...failOnce(
      queue,
      choices.several(2, () => anyMessage(choices, queue)),
    ),
    ...maybeRepartition(choices, choices.random.pick([queue, deadLetters])),
    createStep({ from: deadLetters.name, sharesSlots, ...(!returns && { destination }) }),
    readAllQueues(),
  ];
}

/** The steps that move more messages than fit into a queue with a maximum length, or than a rate limit admits. */
export function redriveToFullQueue(choices: Choices, createStep: (move: Move) => Step): Step[] {
  const queue = choices.sources.find(({ kind }) => kind === "bounded");
  if (queue?.deadLetters === undefined) return [];
  const from = queue.deadLetters.name;
  const messages = Array.from({ length: 6 }, () => plainMessage(choices, queue));
  // At this rate, exactly one message is due before the step cancels the task.
  const rate = choices.random.chance(1, 3) && { messagesPerSecond: 2 };
  const move = { from, destination: queue.name, ...rate };
  return [send(from, messages), createStep(move), readAllQueues()];
}

/** Starts a task at the beginning of a round, calls `finish` before the round's first timer, and ends the round. */
export async function inOwnRound<Task, Result>(
  caller: Caller,
  start: () => Promise<Task>,
  finish: (task: Task) => Promise<Result>,
): Promise<Result> {
  await caller.sleepUntil(ROUND_MS);
  const task = await start();
  for (let ms = 100; ms < DRIFT_MS_MAX; ms += 100) await caller.sleepUntil(ms);
  return finish(task).finally(() => caller.sleepUntil(ROUND_MS));
}

/**
 * Handles the slots that have dead letters from several queues. The first to arrive takes such a slot, and a standard
 * queue has no order, so a task would have two correct results. The dead letters that return to their own queues are
 * therefore redriven first, one at a time. slots-across-queues.extended.test.ts lets one task move both kinds.
 */
export async function fillContestedSlots(caller: Caller, move: Move): Promise<void> {
  if (move.sharesSlots !== true) return;
  const { client } = caller;
  const slots = new Map(
    (await exportAll(caller, move.from)).map(({ id, message }) => [id, message.slot]),
  );
  const { messages } = await client.peekMessages(move.from, { state: "all", limit: 100 });
  const letters = messages
    .filter(({ id }) => slots.get(id))
    .map(({ id, text = "", deadLetterSource: source }) => {
      const target = move.destination ?? source;
      const origin = caller.messages.get(text)?.queue ?? source;
      return { id, text, source, target, origin, slot: `${target}/${slots.get(id)}` };
    })
    .sort((one, other) => one.text.localeCompare(other.text, "en"));
  for (const { id, source, target, origin, slot } of letters) {
    const isContested = letters.some((each) => each.slot === slot && each.origin !== origin);
    if (isContested && source !== undefined && source === target)
      await client.queue(source).redrive(id).catch(describeFailure);
  }
}

function runTask(move: Move, expected: "completed" | "cancelled"): Step {
  const { from, sharesSlots: _, ...options } = move;
  const run = (caller: Caller) => {
    const { client } = caller;
    return inOwnRound(
      caller,
      async () => {
        await fillContestedSlots(caller, move);
        return moveTasksOf(client).startMoveTask(from, options);
      },
      async ({ taskId }) => ({
        source: await client.describeQueue(from),
        receivable: (await client.peekMessages(from, { state: "next" })).messages.length,
        cancelled: await moveTasksOf(client).cancelMoveTask(from, taskId).catch(describeFailure),
        tasks: await moveTasksOf(client).listMoveTasks(from),
      }),
    );
  };
  return step(
    callText("startWaitAndCancelMoveTask", from, options),
    run,
    ({ tasks: [task] }) => task?.status === expected && task.toMove > 0,
  );
}
