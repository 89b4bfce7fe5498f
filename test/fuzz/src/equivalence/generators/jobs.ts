/** Generates the native calls that change single messages, complete them and read their results. */
import { CallAborter } from "../../../../../packages/server/src/broker/call-signal.ts";
import { type Caller, describeFailure } from "../caller.ts";
import { callText, type Step, shrinkable, simplerLists, step } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import { anyMessage, followUpMessage, plainMessage, SLOTS, simplerMessages } from "./arguments.ts";
import type { AddressedMessage, Choices, Generator, LabelledMessage, Target } from "./choices.ts";
import { explain } from "./inspection.ts";
import { receiveAll, release, send, tombstone } from "./messages.ts";
import type { QueueRole } from "./queue-roles.ts";
import { maybeRepartition } from "./queues.ts";

/** The generators of the job control operations. */
export const JOB_GENERATORS = {
  cancelMessage: {
    weight: 4,
    generate: (choices) =>
      choices.sent().map(({ queue, label }) => {
        const slot = maybeSlot(choices);
        const options = { running: choices.random.chance(1, 2) };
        return step(
          callText("cancel", queue, slot ?? label, options),
          (caller) => caller.queue(queue).cancel(slot ?? caller.id(label), options),
          (outcome) => outcome === "cancelled",
        );
      }),
  },
  rescheduleMessage: {
    weight: 3,
    generate: (choices) =>
      choices.sent().map(({ queue, label }) => {
        const slot = maybeSlot(choices);
        const to = { delayMs: choices.random.chance(1, 3) ? 0 : choices.duration("delay") };
        return step(
          callText("reschedule", queue, slot ?? label, to),
          (caller) => caller.queue(queue).reschedule(slot ?? caller.id(label), to),
          (outcome) => outcome === "rescheduled",
        );
      }),
  },
  retryMessage: {
    weight: 4,
    needs: ["dead-letters"],
    generate(choices) {
      if (choices.random.chance(1, 2)) return choices.sent().map(retry);
      const queue = choices.source();
      const { name, deadLetters = queue } = queue;
      const message = anyMessage(choices, queue);
      const target = { queue: name, label: message.body };
      return [
        ...failOnce(queue, [message]),
        ...maybeRepartition(choices, queue),
        retry({ ...target, queue: choices.random.pick([name, deadLetters.name]) }),
        choices.random.pick([result(target), explain(target)]),
        receiveAll(name),
        tombstone(name, [target.label]),
        result(target),
      ];
    },
  },
  complete: {
    weight: 4,
    generate(choices) {
      const [source, next] = [choices.source(), choices.source()];
      const followUps = choices.has("follow-ups")
        ? choices.several(3, () => followUp(choices, choices.random.pick([next, choices.source()])))
        : [];
      if (choices.random.chance(1, 2))
        return choices.received().map((target) => complete(target, followUps));
      const message = plainMessage(choices, source);
      return [
        send(source.name, [message]),
        receiveAll(source.name),
        complete({ queue: source.name, label: message.body }, followUps),
        send(next.name, [anyMessage(choices, next)]),
      ];
    },
  },
  completeBatch: {
    weight: 2,
    generate(choices) {
      const source = choices.source();
      // Entries have no order, so only one has a follow-up message that can be stored.
      const next = choices.has("follow-ups") ? [choices.source()] : [];
      const followUps = [
        [{ queue: "missing", message: plainMessage(choices, source) }],
        next.map((queue) => ({ queue: queue.name, message: plainMessage(choices, queue) })),
        [],
      ];
      const jobs = followUps.map((list) => ({ message: plainMessage(choices, source), list }));
      return [
        send(
          source.name,
          jobs.map(({ message }) => message),
        ),
        receiveAll(source.name),
        completeBatch(
          source.name,
          jobs.map(({ message, list }) => [message.body, list]),
        ),
      ];
    },
  },
  getResult: {
    weight: 6,
    needs: ["results"],
    generate: (choices) => {
      if (choices.has("unique-slots") && choices.uses("slots", 2))
        return [resultOfSlot(choices.source().name, choices.random.pick(SLOTS))];
      const wait = (target: Target): Step => awaitResults(target.queue, choices.withNewest(target));
      return choices.sent().map(choices.random.pick([result, wait]));
    },
  },
} satisfies Record<string, Generator>;

/** The steps that dead-letter new messages if their queue allows only one receive. */
export function failOnce({ name }: QueueRole, messages: readonly LabelledMessage[]): Step[] {
  const labels = messages.map(({ body }) => body);
  return [send(name, messages), receiveAll(name), release(name, labels), receiveAll(name)];
}

function followUp(choices: Choices, queue: QueueRole): AddressedMessage {
  return { queue: queue.name, message: followUpMessage(choices, queue) };
}

function maybeSlot(choices: Choices): { readonly slot: string } | undefined {
  return choices.uses("slots") ? { slot: choices.random.pick(SLOTS) } : undefined;
}

/** A step that completes a message, with its label as the result. */
export function complete({ queue, label }: Target, followUps: readonly AddressedMessage[]): Step {
  const simplify = (each: AddressedMessage): AddressedMessage[] =>
    simplerMessages(each.message).map((message) => ({ ...each, message }));
  return shrinkable(
    followUps,
    (list) => simplerLists(list, simplify),
    (list) =>
      step(
        callText("complete", queue, label, ...list),
        (caller) =>
          caller.queue(queue).complete(caller.receipt(label), { result: label, send: list }),
        (isCompleted) => isCompleted,
      ),
  );
}

/** A step that completes messages in one call, as a worker does. Their follow-up messages must be plain. */
function completeBatch(
  queue: string,
  jobs: readonly (readonly [label: string, followUps: readonly AddressedMessage[]])[],
): Step {
  const run = async (caller: Caller): Promise<string[]> => {
    const entries = jobs.map(([label, followUps]) => ({
      receiptHandle: caller.receipt(label).receiptHandle,
      result: Buffer.from(label),
      messages: followUps.map(({ queue: target, message: { body, groupId } }) => ({
        queue: target,
        message: {
          body: Buffer.from(body),
          attributes: [],
          ...(groupId !== undefined && { groupId }),
        },
      })),
    }));
    // The call bypasses the client, so nothing would retry it.
    await caller.deployment.avoidFailures();
    const call = caller.deployment.operation(caller.node, "completeBatch");
    // With a request id, the valid entries share one command, and the invalid one is then tried alone.
    const results = await call(
      { principal: "anonymous", requestId: "batch", signal: new CallAborter() },
      queue,
      entries,
    );
    return results.map((each) => (each.outcome === "error" ? each.code : each.outcome));
  };
  return step(callText("completeBatch", queue, ...jobs), run, (all) => all.includes("effective"));
}

/** A step that redrives one dead letter. */
export function retry({ queue, label }: Target): Step {
  return step(
    callText("retry", queue, label),
    (caller) => caller.queue(queue).redrive(caller.id(label)),
    (outcome) => outcome === "redriven",
  );
}

/** A step that reads the result of a message. */
export function result({ queue, label }: Target): Step {
  return step(
    callText("result", queue, label),
    (caller) => caller.queue(queue).result(caller.id(label)),
    ({ status }) => status !== "unknown",
  );
}

function resultOfSlot(queue: string, slot: string): Step {
  return step(
    callText("result", queue, { slot }),
    (caller) => caller.queue(queue).result({ slot }),
    ({ status }) => status !== "unknown",
  );
}

/** A step that starts concurrent waits for results, which later steps of the round may end. */
export function awaitResults(queue: string, labels: readonly string[]): Step {
  const run = async (caller: Caller): Promise<void> => {
    await caller.deployment.avoidFailures();
    for (const label of labels) {
      const wait = caller.queue(queue).result(caller.id(label), { waitMs: ROUND_MS - 1_000 });
      caller.waiting.push(wait.catch(describeFailure));
    }
    // The waits must have reached their leaders before the next step can end a message.
    await caller.deployment.sleep(1);
  };
  return step(callText("startWaitingForResults", queue, ...labels), run, () => false);
}
