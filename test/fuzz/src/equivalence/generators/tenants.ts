/** Generates the calls that pause, resume, limit and cancel message groups, and the scenarios for holds and costs. */
import { strictEqual } from "node:assert";
import type { Caller } from "../caller.ts";
import { callText, type Step, shrinkable, step, withoutOneOption } from "../step.ts";
import { anyMessage, COST_RATE, GROUPS, plainMessage } from "./arguments.ts";
import type { Choices, Generator, LabelledMessage } from "./choices.ts";
import { describe, endRound, explain, readAllQueues } from "./inspection.ts";
import { failOnce, retry } from "./jobs.ts";
import { receiveAll, release, send } from "./messages.ts";
import type { QueueRole } from "./queue-roles.ts";
import { maybeRepartition } from "./queues.ts";

/** The generators of the operations on message groups. */
export const GROUP_GENERATORS = {
  pauseGroup: {
    weight: 3,
    needs: ["tenants"],
    generate(choices) {
      const queue = choices.source();
      const { name } = queue;
      const groupId = choices.random.pick(GROUPS);
      const message = { ...plainMessage(choices, queue), groupId };
      return [
        changeGroup("pauseGroup", name, groupId),
        ...maybeRepartition(choices, queue),
        send(name, [message]),
        receiveAll(name),
        choices.random.pick([listGroups(name), explain({ queue: name, label: message.body })]),
      ];
    },
  },
  resumeGroup: {
    weight: 4,
    needs: ["tenants"],
    generate(choices) {
      const queue = choices.source();
      const { name } = queue;
      const groupId = choices.random.pick(GROUPS);
      const hasHold = choices.uses("holds", 2);
      return [
        ...(hasHold ? hold(choices, queue, groupId) : []),
        changeGroup("resumeGroup", name, groupId),
        ...maybeRepartition(choices, queue),
        listGroups(name),
        receiveAll(name),
        // A late copy of the hold must not bring it back.
        ...(hasHold && choices.random.chance(1, 2) ? [endRound(), listGroups(name)] : []),
      ];
    },
  },
  setGroupLimits: {
    weight: 4,
    needs: ["tenants", "limits"],
    generate(choices) {
      const queue = choices.source();
      if (queue.kind === "unordered") return [];
      const { name } = queue;
      return [
        changeLimits(choices, name),
        ...maybeRepartition(choices, queue),
        describe(name),
        send(
          name,
          choices.several(3, () => anyMessage(choices, queue)),
        ),
        receiveAll(name),
        listGroups(name),
      ];
    },
  },
  cancelMessages: {
    weight: 4,
    needs: ["tenants"],
    generate(choices) {
      const { random } = choices;
      const queue = choices.source();
      const { name } = queue;
      const groupId = random.pick([...GROUPS, "absent"]);
      // The messages of a slot keep their group, which decides their partition.
      const draw = (): LabelledMessage[] => [
        { ...plainMessage(choices, queue), groupId: groupId === "absent" ? "a" : groupId },
        anyMessage(choices, queue),
      ];
      return [
        ...(choices.uses("dead-letters") ? failOnce(queue, draw()) : []),
        ...(random.chance(1, 2) ? [send(name, draw()), receiveAll(name)] : []),
        ...maybeRepartition(choices, queue),
        send(name, draw()),
        cancelAll(name, {
          groupId,
          running: random.chance(1, 2),
          deadLetters: random.chance(1, 2),
        }),
        readAllQueues(),
      ];
    },
  },
} satisfies Record<string, Generator>;

/** A message keeps its cost as a dead letter and after a redrive, which one node must obey too. */
export const KEPT_COST: Generator = {
  weight: 2,
  needs: ["tenants", "dead-letters"],
  generate(choices) {
    const queue = choices.source();
    const message = { ...plainMessage(choices, queue), cost: choices.random.between(2, 9) };
    const { name, deadLetters = queue } = queue;
    return [
      ...failOnce(queue, [message]),
      expectCost(deadLetters.name, message),
      retry({ queue: name, label: message.body }),
      expectCost(name, message),
    ];
  },
};

/** The steps that put a group on hold while it has another message. */
function hold(choices: Choices, queue: QueueRole, groupId: string): Step[] {
  const { name } = queue;
  const [first, second] = [plainMessage(choices, queue), plainMessage(choices, queue)];
  return [
    send(name, [{ ...first, groupId }]),
    receiveAll(name),
    ...maybeRepartition(choices, queue),
    send(name, [{ ...second, groupId }]),
    release(name, [first.body], { postpone: true, holdGroupMs: choices.duration("hold") }),
  ];
}

function changeGroup(method: "pauseGroup" | "resumeGroup", queue: string, groupId: string): Step {
  return step(callText(method, queue, groupId), ({ client }) => client[method](queue, groupId));
}

/** A step that changes the limits of up to two groups at the same time, of which neither may undo the other. */
function changeLimits(choices: Choices, queue: string): Step {
  const { random } = choices;
  const rate = random.pick([
    COST_RATE,
    { count: 2, burst: 2, perMs: choices.duration("ratePeriod"), unit: "deliveries" } as const,
  ]);
  const [ensured = "", changed = ""] = random.shuffle(GROUPS);
  const change = random.pick([
    { inFlight: 1 },
    { rate },
    { rate },
    { inFlight: null },
    { rate: null },
    null,
  ]);
  const groupOverrides = random.chance(1, 2)
    ? { [ensured]: random.pick([{ inFlight: 2 }, {}]) }
    : undefined;
  const text = callText("setGroupLimit", queue, changed, change);
  return step(
    groupOverrides ? `${text} beside ${callText("ensureQueue", queue, { groupOverrides })}` : text,
    async ({ client, limitedQueues }) => {
      limitedQueues.add(queue);
      // If the queue did not exist, the calls would race for its creation.
      await client.describeQueue(queue);
      await Promise.all([
        client.setGroupLimit(queue, changed, change),
        groupOverrides && client.ensureQueue(queue, { attributes: { groupOverrides } }),
      ]);
    },
  );
}

function listGroups(queue: string): Step {
  return step(callText("listGroups", queue), ({ client }) => client.listGroups(queue));
}

function cancelAll(
  queue: string,
  given: { groupId: string; running: boolean; deadLetters: boolean },
): Step {
  return shrinkable(
    given,
    (each) => withoutOneOption(each, ["groupId"]),
    (options) =>
      step(
        callText("cancelAll", queue, options),
        (caller) => caller.queue(queue).cancelAll(options),
        ({ cancelled }) => cancelled > 0,
      ),
  );
}

/** A step that checks the cost of a message if it is in this queue. */
function expectCost(queue: string, { body, cost }: LabelledMessage): Step {
  return step(callText("expectCost", queue, body, cost), async ({ client }: Caller) => {
    const { messages } = await client.peekMessages(queue, { state: "all", limit: 100 });
    for (const { text, job } of messages) if (text === body) strictEqual(job?.cost, cost);
  });
}
