/**
 * Generates parents, children and heirs. The children are in the program's ordinary queues, so every other generator
 * can end, move or remove them. The parents have a queue of their own, which only these generators name. A child's
 * ending reaches its parent in the background, so each step that can see a parent first waits for the reports.
 */
import type { Caller } from "../caller.ts";
import { callText, type Step, shrinkable, simplerLists, step } from "../step.ts";
import { anyMessage, plainMessage, simplerMessages } from "./arguments.ts";
import type {
  AddressedMessage,
  Choices,
  Generator,
  LabelledMessage,
  Parent,
  Target,
} from "./choices.ts";
import { describe, explain, readAllQueues } from "./inspection.ts";
import { complete, result, retry } from "./jobs.ts";
import { receiveAll, release, send, tombstone } from "./messages.ts";
import { JOBS, PARENTS, type QueueRole } from "./queue-roles.ts";
import { createQueue, deleteQueue, maybeRepartition, repartition } from "./queues.ts";
import { sendThroughSqs, sqsReceiveAll } from "./sqs-messages.ts";

/** The generators of fan-in. */
export const FAN_IN_GENERATORS = {
  fanOut: {
    weight: 8,
    needs: ["fan-in"],
    generate(choices) {
      const { random } = choices;
      const count = random.pick([0, 1, 1, 2, 2, 3]);
      const parent = {
        message: parentMessage(choices),
        children: Array.from({ length: count }, () => child(choices, unboundedSource(choices))),
      };
      choices.parents.push(parent);
      const endings = parent.children.flatMap((each) =>
        random.chance(3, 4) ? endChild(choices, each) : [],
      );
      return [fanOut(parent), ...endings, ...readParent(choices, parent)];
    },
  },
  repeatFanOut: {
    weight: 3,
    needs: ["fan-in"],
    generate: (choices) =>
      choices.parent().flatMap((parent) => {
        const children = parent.children.slice(choices.random.chance(1, 4) ? 1 : 0);
        return [
          ...maybeRepartition(choices, choices.random.pick([PARENTS, choices.source()])),
          fanOut({ ...parent, children }),
          readAllQueues(),
        ];
      }),
  },
  sendChild: {
    weight: 4,
    needs: ["fan-in"],
    // The place may be taken already, or may not exist.
    generate: (choices) =>
      choices.parent().flatMap((parent) => {
        const added = child(choices, choices.source());
        const index = choices.random.between(0, parent.children.length);
        return [
          sendChild(choices, added, { parent, index }),
          ...endChild(choices, added),
          ...readParent(choices, parent),
        ];
      }),
  },
  nestParents: {
    weight: 2,
    needs: ["fan-in"],
    generate(choices) {
      const inner = { message: parentMessage(choices), children: [child(choices, JOBS)] };
      const asChild = { queue: PARENTS.name, message: { ...inner.message, children: 1 } };
      const outer = { message: parentMessage(choices), children: [asChild] };
      choices.parents.push(inner, outer);
      return [
        fanOut(outer),
        fanOut(inner),
        ...inner.children.flatMap((each) => endChild(choices, each)),
        ...endChild(choices, asChild).map(afterReports),
        ...readParent(choices, outer),
      ];
    },
  },
  sendParent: {
    weight: 2,
    needs: ["fan-in", "sqs"],
    generate(choices) {
      const only = child(choices, choices.source());
      const parent = { message: parentMessage(choices), children: [only] };
      choices.parents.push(parent);
      return [
        sendingParent(
          parent.message,
          sendThroughSqs(PARENTS.name, { ...parent.message, children: 1 }),
        ),
        sendChild(choices, only, { parent, index: 0 }),
        ...endChild(choices, only),
        afterReports(sqsReceiveAll(PARENTS.name)),
      ];
    },
  },
  changeParent: {
    weight: 6,
    needs: ["fan-in"],
    generate: (choices) =>
      choices
        .parent()
        .flatMap((parent) => [
          ...changeParent(choices, parent).map(afterReports),
          ...readParent(choices, parent),
        ]),
  },
} satisfies Record<string, Generator>;

/** The steps that create the queue of the parents and its dead-letter queue. */
export function createParentQueues(choices: Choices): Step[] {
  if (!choices.has("fan-in")) return [];
  return [PARENTS.deadLetters, PARENTS].map((queue) => createQueue(choices, queue));
}

/** Draws the message of a parent. */
export function parentMessage(choices: Choices): Parent["message"] {
  const body = choices.newLabel();
  return {
    body,
    key: body,
    ...(choices.random.chance(1, 3) && { allowFailures: true }),
    ...(choices.random.chance(1, 4) && { groupId: "a" }),
    ...(choices.uses("expiry", 5) && { ttlMs: choices.duration("parentTtl") }),
    ...(choices.uses("results", 2) && { keepResultMs: choices.duration("keepResult") }),
  };
}

/** Draws a child or an heir, which may be neither unique nor have a key of its own. */
export function child(choices: Choices, queue: QueueRole): AddressedMessage {
  const draw = choices.random.chance(1, 2) ? anyMessage : plainMessage;
  const { key: _key, replace: _replace, ...message } = draw(choices, queue);
  return { queue: queue.name, message };
}

/** `fanOut` and an heir wait for room in a full queue, and would then race with later steps. */
export function unboundedSource({ random, sources }: Choices): QueueRole {
  return random.pick(sources.filter(({ kind }) => kind !== "bounded"));
}

/** Draws the steps that finish a child, let it fail, or pass its place to an heir that is then ended in turn. */
export function endChild(choices: Choices, { queue, message }: AddressedMessage): Step[] {
  const { random } = choices;
  const target = { queue, label: message.body };
  const fail = [receiveAll(queue), release(queue, [target.label], { error: "failed" })];
  const finish = [receiveAll(queue), tombstone(queue, [target.label])];
  const role = choices.sources.find(({ name }) => name === queue) ?? PARENTS;
  const passOn = (): Step[] => {
    const next = child(choices, unboundedSource(choices));
    const heir = { ...next, message: { ...next.message, inheritsParent: true } };
    return [
      receiveAll(queue),
      choices.uses("sqs")
        ? sendThroughSqs(heir.queue, heir.message, target)
        : complete(target, [heir]),
      ...(random.chance(3, 4) ? endChild(choices, next) : []),
    ];
  };
  const endings = [
    () => finish,
    passOn,
    passOn,
    () => [...fail, ...fail],
    () => [...fail, ...fail, ...maybeRepartition(choices, role), retry(target), ...finish],
    () => [receiveAll(queue), cancel(target)],
    () => (choices.has("removal") ? remove(choices, role) : finish),
  ];
  return [...maybeRepartition(choices, role), ...random.pick(endings)()];
}

function changeParent(choices: Choices, { message }: Parent): Step[] {
  const { random } = choices;
  const target = { queue: PARENTS.name, label: message.body };
  const changes = [
    () => [reschedule(choices, target)],
    () => [reschedule(choices, target)],
    () => [cancel(target)],
    () => repartition(choices, PARENTS),
    () => endChild(choices, { queue: PARENTS.name, message }),
  ];
  return random.pick(changes)();
}

/** Draws the steps that read a parent, and may receive it. */
export function readParent(choices: Choices, { message }: Parent): Step[] {
  const target = { queue: PARENTS.name, label: message.body };
  const { name } = PARENTS;
  const receive = choices.uses("sqs") ? sqsReceiveAll(name) : receiveAll(name);
  const read = choices.random.pick([result(target), explain(target), describe(name)]);
  return [read, ...(choices.random.chance(1, 2) ? [receive] : [])].map(afterReports);
}

/** Makes a step wait until every ending of a child has reached its parent. */
export function afterReports(inner: Step): Step {
  return precededBy(({ deployment }) => deployment.awaitReports(), inner);
}

/** Makes the step that sends a parent turn on the waits for reports. */
export function sendingParent({ allowFailures }: LabelledMessage, inner: Step): Step {
  const prepare = (caller: Caller): Promise<void> => {
    caller.deployment.hasParents = true;
    caller.allowsFailures ||= allowFailures === true;
    return caller.deployment.awaitReports();
  };
  return precededBy(prepare, inner);
}

function precededBy(prepare: (caller: Caller) => Promise<void>, inner: Step): Step {
  return {
    text: inner.text,
    simpler: () => inner.simpler().map((simpler) => precededBy(prepare, simpler)),
    run: (caller) => prepare(caller).then(() => inner.run(caller)),
  };
}

/** A step that sends a parent and its children. */
export function fanOut({ message, children: drawn }: Parent): Step {
  const simplify = (each: AddressedMessage): AddressedMessage[] =>
    simplerMessages(each.message).map((simpler) => ({ ...each, message: simpler }));
  const create = (children: readonly AddressedMessage[]): Step =>
    step(callText("fanOut", message, ...children), async (caller) => {
      const { messageId, unrepaired } = await caller.client.fanOut({
        parent: { queue: caller.queue(PARENTS.name), ...message },
        children: children.map((each) => ({ queue: caller.queue(each.queue), ...each.message })),
      });
      caller.learn(message.body, PARENTS.name, messageId);
      return { messageId, unrepaired };
    });
  return sendingParent(
    message,
    shrinkable(drawn, (list) => simplerLists(list, simplify), create),
  );
}

/** A step that sends one child with the option `parent`, through the native API or SQS. */
function sendChild(
  choices: Choices,
  { queue, message }: AddressedMessage,
  { parent, index }: { readonly parent: Parent; readonly index: number },
): Step {
  const usesSqs = choices.uses("sqs");
  const label = parent.message.body;
  const run = (caller: Caller) => {
    const placed: LabelledMessage = {
      ...message,
      parent: { queue: PARENTS.name, id: caller.id(label), index },
    };
    return (usesSqs ? sendThroughSqs(queue, placed) : send(queue, [placed])).run(caller);
  };
  const text = callText(usesSqs ? "sqs.sendChild" : "sendChild", queue, message, label, index);
  return afterReports({ text, run, simpler: () => [] });
}

function reschedule(choices: Choices, { queue, label }: Target): Step {
  const to = { delayMs: choices.random.chance(1, 2) ? 0 : choices.duration("delay") };
  const options = { acceptIncomplete: choices.random.chance(2, 3) };
  return step(callText("reschedule", queue, label, to, options), (caller) =>
    caller.queue(queue).reschedule(caller.id(label), to, options),
  );
}

function cancel({ queue, label }: Target): Step {
  return step(callText("cancel", queue, label, { running: true }), (caller) =>
    caller.queue(queue).cancel(caller.id(label), { running: true }),
  );
}

function remove(choices: Choices, queue: QueueRole): Step[] {
  const { name } = queue;
  return choices.random.chance(1, 2)
    ? [step(callText("purgeQueue", name), ({ client }) => client.purgeQueue(name))]
    : [deleteQueue(name), createQueue(choices, queue)];
}
