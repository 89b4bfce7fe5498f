/**
 * Generates the calls that add a parent to a flow, and those that list, repair, redrive or cancel a whole flow. Each
 * usually acts on a new flow with a joined parent and failed children, and otherwise on an earlier parent in any state.
 */
import type { Caller } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import type { AddressedMessage, Choices, Generator, Parent } from "./choices.ts";
import {
  afterReports,
  child,
  endChild,
  fanOut,
  parentMessage,
  readParent,
  sendingParent,
  unboundedSource,
} from "./fan-in.ts";
import { CONTEXT } from "./find.ts";
import { readAllQueues } from "./inspection.ts";
import { isNotEmpty, receiveAll, release } from "./messages.ts";
import { PARENTS } from "./queue-roles.ts";
import { maybeRepartition } from "./queues.ts";
import { sendThroughSqs } from "./sqs-messages.ts";

/** The generators of the operations on flows. */
export const FLOW_GENERATORS = {
  listChildren: onFlow((choices, parent) => [listChildren(choices, parent)]),
  redriveChildren: onFlow((choices, parent) => [
    redriveChildren(parent),
    listChildren(choices, parent),
  ]),
  cancelFlow: onFlow((choices, parent) => [
    cancelFlow(choices, parent),
    ...readParent(choices, parent),
  ]),
  countChildren: onFlow((choices) => [countChildren(choices.queue().name)]),
} satisfies Record<string, Generator>;

/** The generators of the sends that extend or repair a flow. */
export const FLOW_SEND_GENERATORS = {
  // The job may have ended, may have been delivered again, or may have no parent.
  joinFlow: onFlow((choices, parent) =>
    parent.children
      .slice(0, 1)
      .flatMap((finder) => [
        ...(choices.random.chance(1, 2) ? [receiveAll(finder.queue)] : []),
        ...join(choices, finder),
        ...endChild(choices, finder),
        ...readParent(choices, parent),
      ]),
  ),
  repairById: onFlow((choices, parent) => [repairById(parent), listChildren(choices, parent)]),
} satisfies Record<string, Generator>;

function onFlow(act: (choices: Choices, parent: Parent) => Step[]): Generator {
  const generate = (choices: Choices): Step[] => {
    const [earlier] = choices.random.chance(1, 3) ? choices.parent() : [];
    const parent = earlier ?? newParent(choices, 3);
    return [
      ...(earlier === undefined ? startFlow(choices, parent) : []),
      ...maybeRepartition(choices, choices.random.pick([PARENTS, choices.source()])),
      ...act(choices, parent),
      readAllQueues(),
    ];
  };
  return { weight: 2, needs: ["fan-in"], generate };
}

function newParent(choices: Choices, childrenMax: number): Parent {
  const message = parentMessage(choices);
  const children = choices.several(childrenMax, () => child(choices, unboundedSource(choices)));
  return { message, children };
}

function startFlow(choices: Choices, parent: Parent): Step[] {
  choices.parents.push(parent);
  const [finder, ...others] = parent.children;
  return [
    fanOut(parent),
    ...(finder === undefined ? [] : [receiveAll(finder.queue), ...join(choices, finder)]),
    ...others.flatMap((each) => mostlyFail(choices, each)),
  ];
}

/** Draws the steps in which a received job sends a parent, sometimes twice, and in which its children then end. */
function join(choices: Choices, finder: AddressedMessage): Step[] {
  const { message, children } = newParent(choices, 2);
  const label = finder.message.body;
  const joining = (caller: Caller) => ({ ...message, joins: caller.receipt(label).receiptHandle });
  const native = step(callText("join", label, message, ...children), async (caller) => {
    const result = await caller.client.fanOut({
      parent: { queue: caller.queue(PARENTS.name), ...joining(caller) },
      children: addressed(caller, children),
    });
    caller.learn(message.body, PARENTS.name, result.messageId);
    return result;
  });
  // The native call then repeats this one, and adds the children.
  const throughSqs: Step = {
    text: callText("sqs.join", label, message, children.length),
    simpler: () => [],
    run: async (caller) =>
      sendThroughSqs(PARENTS.name, { ...joining(caller), children: children.length }).run(caller),
  };
  const sends = [...(choices.uses("sqs") ? [throughSqs] : []), native];
  return [
    ...sends.map((send) => sendingParent(message, send)),
    ...children.flatMap((each) => mostlyFail(choices, each)),
  ];
}

/** The children become dead letters if their queues allow only two attempts. */
function mostlyFail(choices: Choices, each: AddressedMessage): Step[] {
  const { queue, message } = each;
  const fail = [receiveAll(queue), release(queue, [message.body], { error: "failed" })];
  const endings = [() => [...fail, ...fail], () => [...fail, ...fail], () => []];
  return choices.random.pick([...endings, () => endChild(choices, each)])();
}

function repairById({ message: { body }, children }: Parent): Step {
  return afterReports(
    step(callText("repairById", body, ...children), (caller) =>
      caller.client.fanOut({
        parent: { queue: caller.queue(PARENTS.name), id: caller.id(body) },
        children: addressed(caller, children),
      }),
    ),
  );
}

/** The order of a listing follows the layout of the queues, so the step sorts it by place. */
function listChildren({ random }: Choices, { message: { body } }: Parent): Step {
  const options = { deadOnly: random.chance(1, 4) };
  const run = async (caller: Caller) => {
    const listed = [];
    for await (const each of caller.queue(PARENTS.name).children(caller.id(body), options))
      listed.push({
        each,
        key: JSON.stringify(caller.observe([each.parent, each.state, each.messageId])),
      });
    return listed.sort((a, b) => a.key.localeCompare(b.key, "en")).map(({ each }) => each);
  };
  return afterReports(step(callText("listChildren", body, options), run, isNotEmpty));
}

function redriveChildren({ message: { body } }: Parent): Step {
  const run = (caller: Caller) => caller.queue(PARENTS.name).redriveChildren(caller.id(body));
  return afterReports(step(callText("redriveChildren", body), run, ({ redriven }) => redriven > 0));
}

/** The console makes this call. The response names only some of the parents, so only their number is compared. */
function countChildren(queue: string): Step {
  const run = async ({ deployment, node }: Caller) => {
    await deployment.avoidFailures();
    const counted = await deployment.operation(node, "countChildren")(CONTEXT, queue, {});
    return { ...counted, parents: counted.parents.length };
  };
  return afterReports(step(callText("countChildren", queue), run, ({ count }) => count > 0));
}

function cancelFlow({ random }: Choices, { message: { body, key } }: Parent): Step {
  const usesKey = random.chance(1, 3);
  const run = (caller: Caller) =>
    caller.queue(PARENTS.name).cancel(usesKey ? { key } : caller.id(body), { descendants: true });
  const text = callText("cancelFlow", usesKey ? { key } : body);
  return afterReports(step(text, run, (outcome) => outcome === "cancelled"));
}

function addressed(caller: Caller, children: readonly AddressedMessage[]) {
  return children.map(({ queue, message }) => ({ queue: caller.queue(queue), ...message }));
}
