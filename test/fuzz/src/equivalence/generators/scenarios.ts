/** Generates the steps that belong to no single operation: time, partitions, workers and concurrent calls. */
import { DeadLetter, type Message, Postpone } from "../../../../../packages/client/src/index.ts";
import { type Caller, describeFailure } from "../caller.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { callText, type Step, step } from "../step.ts";
import { DURATIONS, ROUND_MS } from "../timing.ts";
import { anyMessage, plainMessage } from "./arguments.ts";
import type { Generator, LabelledMessage } from "./choices.ts";
import { endRound, readAllQueues } from "./inspection.ts";
import { complete, failOnce } from "./jobs.ts";
import { loseWorker } from "./lost-worker.ts";
import { drain, observeDelivery, receiveAll, release, send } from "./messages.ts";
import { inOwnRound } from "./moves.ts";
import { JOBS } from "./queue-roles.ts";
import { createQueue, maybeRepartition, repartition, setAttributes } from "./queues.ts";

/** The generators of scenarios. */
export const SCENARIO_GENERATORS = {
  time: { weight: 6, generate: () => [endRound()] },
  repartition: { weight: 6, generate: (choices) => repartition(choices, choices.queue()) },
  deadLetter: {
    weight: 2,
    needs: ["dead-letters"],
    generate(choices) {
      const queue = choices.source();
      const { name } = queue.deadLetters ?? queue;
      return [...failOnce(queue, [anyMessage(choices, queue)]), receiveAll(name)];
    },
  },
  longPoll: {
    weight: 2,
    generate(choices) {
      const queue = choices.source();
      return [longPoll(queue.name, plainMessage(choices, queue))];
    },
  },
  receiveAttempt: {
    weight: 2,
    generate: (choices) =>
      choices.sources
        .filter(({ kind }) => kind === "fifo")
        .flatMap((queue) => {
          const messages = choices.several(3, () => plainMessage(choices, queue));
          const attempts = receiveWithAttemptIds(queue.name, choices.newLabel());
          return [
            send(queue.name, messages),
            attempts,
            ...maybeRepartition(choices, queue),
            attempts,
          ];
        }),
  },
  call: {
    weight: 2,
    needs: ["results"],
    generate(choices) {
      const queue = choices.source();
      const { name } = queue;
      const message = anyMessage(choices, queue);
      const label = message.body;
      const ends = [
        complete({ queue: name, label }, []),
        release(name, [label], { error: "failed" }),
      ];
      return [
        startCall(name, message),
        ...maybeRepartition(choices, queue),
        ...(choices.random.chance(3, 4) ? [receiveAll(name), choices.random.pick(ends)] : []),
      ];
    },
  },
  worker: {
    weight: 2,
    needs: ["workers"],
    generate(choices) {
      const { name } = choices.random.pick(
        choices.sources.filter(({ kind }) => kind !== "grouped"),
      );
      const next = name !== JOBS.name && choices.has("follow-ups") ? JOBS.name : undefined;
      // What a worker prefetches counts against a rate, and depends on how the responses divide the messages.
      return [
        setAttributes(name, { limit: null, groupLimit: null }),
        ...(choices.random.chance(1, 3) ? [loseWorker(name), endRound()] : []),
        loseWorker(name),
        work(name, next),
        readAllQueues(),
      ];
    },
  },
  removeEmptySource: {
    weight: 2,
    needs: ["follow-ups", "removal"],
    generate(choices) {
      const queue = choices.random.pick(choices.sources.filter((each) => each !== JOBS));
      const method = choices.random.pick(["purgeQueue", "deleteQueue"] as const);
      return [
        send(
          queue.name,
          Array.from({ length: 4 }, () => plainMessage(choices, queue)),
        ),
        completeAllAndRemove(queue.name, method),
        ...(method === "deleteQueue" ? [createQueue(choices, queue)] : []),
        endRound(),
      ];
    },
  },
} satisfies Record<string, Generator>;

/** A step in which a send wakes a long poll. */
function longPoll(queue: string, message: LabelledMessage): Step {
  return step(callText("receiveAllThenSendDuringLongPoll", queue, message), async (caller) => {
    const before = await drain(caller, queue);
    await caller.deployment.avoidFailures();
    const sending = caller.deployment
      .sleep(1)
      .then(() => caller.deployment.client(0).queue(queue).send(message));
    const [messages, sent] = await Promise.all([
      caller.queue(queue).receive({ waitMs: 200 }),
      sending.catch(describeFailure),
    ]);
    if (messages.length === 0) await caller.sleepUntil(ROUND_MS);
    return { before, sent, messages: messages.map((each) => observeDelivery(caller, each)) };
  });
}

/** A step that receives all messages singly, with numbered attempt ids. Running it again repeats each attempt. */
function receiveWithAttemptIds(queue: string, prefix: string): Step {
  return step(callText("receiveAllWithAttemptIds", queue, prefix), async (caller) => {
    const all: Message[] = [];
    for (;;) {
      const attemptId = `${prefix}-${all.length}`;
      const [message] = await caller.receive(queue, { maxMessages: 1, attemptId });
      if (message === undefined) break;
      all.push(message);
    }
    return inPromisedOrder(
      queue,
      all.map((each) => observeDelivery(caller, each)),
    );
  });
}

/** A step that starts a `call`, whose job the later steps of the round may end. */
function startCall(queue: string, message: LabelledMessage): Step {
  return step(callText("startCall", queue, message), async (caller) => {
    await caller.deployment.avoidFailures();
    const call = caller.queue(queue).call(message, { timeoutMs: ROUND_MS - 1_000 });
    caller.waiting.push(call.catch(describeFailure));
    // The message must be stored, and the wait must have reached its leader, before the next step starts.
    await caller.deployment.sleep(1);
  });
}

/** A step that runs a worker until the queue has nothing for it. The last digit of a label decides the outcome. */
function work(queue: string, next: string | undefined): Step {
  return step(callText("work", queue, { followUpsTo: next }), (caller) => {
    const handled: { label: string; groupId: string | undefined; attempt: number }[] = [];
    const start = async () =>
      caller.queue(queue).work(
        ({ id, text, attributes, groupId, attempt }, context) => {
          const label = caller.identify(queue, id, text, attributes["kqueuey.tick"]);
          handled.push({ label, groupId, attempt });
          if (label.endsWith("3")) throw new Error("failed");
          if (label.endsWith("5")) throw new Postpone({ delayMs: DURATIONS.delay[0] });
          if (label.endsWith("7")) throw new DeadLetter("invalid");
          if (next !== undefined) context.send(next, `${label}-next`);
          return label;
        },
        { blockedMaxMs: 0, retryDelayMs: () => DURATIONS.delay[0], onError: () => undefined },
      );
    return inOwnRound(caller, start, async (worker) => {
      await worker.stop();
      return { handled: inPromisedOrder(queue, handled), stats: worker.stats() };
    });
  });
}

/**
 * A step that completes each message of a queue with a follow-up message, and removes the queue as soon as they are
 * gone. It does not wait for the completions' responses, so the follow-up messages may still be in transit.
 */
export function completeAllAndRemove(queue: string, method: "purgeQueue" | "deleteQueue"): Step {
  const run = async (caller: Caller) => {
    // A description would wait for the messages in transit, and an extension does not.
    const isLeased = async (label: string): Promise<boolean> => {
      const [result] = await caller
        .queue(queue)
        .extend([caller.receipt(label)], DURATIONS.lease[0]);
      return result?.outcome === "effective";
    };
    const completions: Promise<unknown>[] = [];
    for (const { label } of await drain(caller, queue)) {
      // The client repeats the other polls of a shared request after its first result. Like the first polls, they must
      // reach their leaders before their messages end. The last completion still races with the removal.
      if (method === "deleteQueue" && caller.waiting.length > 1) await caller.deployment.sleep(1);
      const state = { hasResponse: false };
      const completion = caller
        .queue(queue)
        .complete(caller.receipt(label), { send: [{ queue: JOBS.name, message: `${label}-next` }] })
        .catch(describeFailure)
        .finally(() => {
          state.hasResponse = true;
        });
      completions.push(completion);
      for (let polls = 1; !state.hasResponse && (await isLeased(label)); polls++) {
        // Polling alone would keep frames in flight, and the clock would never advance.
        if (polls % 4 === 0) await caller.deployment.sleep(1);
      }
    }
    await caller.client[method](queue);
    return Promise.all(completions);
  };
  return step(callText("completeAllThen", method, queue, { followUpsTo: JOBS.name }), run);
}
