/** Generates the native calls that create, change, partition, purge and delete queues. */
import type {
  NewQueueAttributes,
  QueueAttributeChanges,
} from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { TICK_MS } from "../deployment.ts";
import { callText, type Step, shrinkable, step, withoutOneOption } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import { changeableAttributes, newAttributes } from "./arguments.ts";
import type { Choices, Generator } from "./choices.ts";
import { describe, pausedQueues } from "./inspection.ts";
import { receiveAll } from "./messages.ts";
import type { QueueRole } from "./queue-roles.ts";

/** A queue has at most four generations of partitions at a time. */
const REPARTITIONS_MAX = 3;
const FEATURES_OFF = { retry: null, limit: null, maxMessages: null, delayMs: 0 };

/** The generators of the operations on whole queues. */
export const QUEUE_GENERATORS = {
  createQueue: {
    weight: 1,
    generate(choices) {
      const queue = choices.queue();
      return [
        ...(choices.uses("removal", 2) ? [deleteQueue(queue.name)] : []),
        createQueue(choices, queue),
      ];
    },
  },
  setQueueAttributes: {
    weight: 3,
    generate(choices) {
      const queue = choices.source();
      const keepsGroupLimit = queue.kind === "grouped" && !choices.has("late-group-limits");
      const off = { ...FEATURES_OFF, ...(!keepsGroupLimit && { groupLimit: null }) };
      const changes = choices.random.chance(1, 3) ? off : changeableAttributes(choices, queue);
      return [setAttributes(queue.name, changes), describe(queue.name)];
    },
  },
  deleteQueue: {
    weight: 1,
    needs: ["removal"],
    generate(choices) {
      const queue = choices.queue();
      return [
        deleteQueue(queue.name),
        receiveAll(choices.queue().name),
        createQueue(choices, queue),
      ];
    },
  },
  purgeQueue: {
    weight: 1,
    needs: ["removal"],
    generate(choices) {
      const { name } = choices.queue();
      const run = async ({ client }: Caller) => {
        const before = await client.describeQueue(name);
        await client.purgeQueue(name);
        return { before, after: await client.describeQueue(name) };
      };
      return [
        step(
          callText("purgeQueue", name),
          run,
          ({ before, after }) => before.available > after.available,
        ),
      ];
    },
  },
  pauseQueue: {
    weight: 1,
    generate(choices) {
      const queue = choices.queue();
      const { name } = queue;
      const change = (method: "pauseQueue" | "resumeQueue"): Step =>
        step(
          callText(method, name),
          ({ client }) => client[method](name),
          ({ changed }) => changed,
        );
      return [
        change("pauseQueue"),
        ...maybeRepartition(choices, queue),
        receiveAll(name),
        pausedQueues(),
        change("resumeQueue"),
      ];
    },
  },
} satisfies Record<string, Generator>;

/** A step that creates a queue. Only a deployment with partitions passes their number on. */
export function createQueue(choices: Choices, queue: QueueRole): Step {
  const { name, kind } = queue;
  const drawn: NewQueueAttributes = {
    ...newAttributes(choices, queue),
    ...(mayHavePartitions(choices, queue) && choices.random.chance(1, 4) && { partitions: 2 }),
  };
  const required = ["fifo", "strictPriority"];
  return shrinkable(
    drawn,
    (each) => withoutOneOption(each, required),
    (given) =>
      step(
        callText("createQueue", name, given),
        async ({ client, deployment, fencingTokens, waiting, limitedQueues }) => {
          if (kind === "bounded" || given.groupLimit !== undefined) limitedQueues.add(name);
          // A wait for a result in a deleted queue ends at the leader's next tick. The creation must follow it.
          if (waiting.length > 0) {
            await deployment.sleep(TICK_MS);
            await deployment.sleep(1);
          }
          // An existing queue may have another number of partitions, which would be a conflict on this layout alone.
          const { queues } = await client.listQueues();
          // The tokens of a new queue are unrelated to those of a deleted queue with the same name.
          for (const key of queues.includes(name) ? [] : fencingTokens.keys())
            if (key.startsWith(`${name} `)) fencingTokens.delete(key);
          const { partitions: _, ...others } = given;
          const attributes =
            deployment.layout.hasPartitions && !queues.includes(name) ? given : others;
          return client.createQueue(name, { attributes });
        },
        ({ created }) => created,
      ),
  );
}

/** A step that changes the attributes of a queue. */
export function setAttributes(queue: string, given: QueueAttributeChanges): Step {
  return shrinkable(given, withoutOneOption, (changes) =>
    step(callText("setQueueAttributes", queue, changes), async (caller) => {
      if (changes.groupLimit) caller.limitedQueues.add(queue);
      const result = await caller.client.setQueueAttributes(queue, changes);
      // Messages that are older than the new retention expire on a timer, with which no call may race.
      const { retentionMs } = changes;
      if (retentionMs && retentionMs < caller.deployment.elapsedMs)
        await caller.sleepUntil(ROUND_MS);
      return result;
    }),
  );
}

/** Returns a step that changes the number of partitions, or no step if the queue cannot have another change. */
export function repartition(choices: Choices, queue: QueueRole): Step[] {
  const { name } = queue;
  const count = choices.repartitions.get(name) ?? 0;
  if (!mayHavePartitions(choices, queue) || count === REPARTITIONS_MAX) return [];
  choices.repartitions.set(name, count + 1);
  const partitions = choices.random.between(count === 0 ? 2 : 1, 4);
  const run = async ({ client, deployment }: Caller): Promise<void> => {
    if (deployment.layout.hasPartitions) await client.setQueueAttributes(name, { partitions });
    // The other layouts must also fail if the queue does not exist.
    else await client.describeQueue(name);
  };
  return [step(callText("repartition", name, partitions), run)];
}

/** Sometimes returns a step that changes the partitions, for the middle of a sequence of related steps. */
export function maybeRepartition(choices: Choices, queue: QueueRole): Step[] {
  return choices.random.chance(1, 3) ? repartition(choices, queue) : [];
}

/** The order of a dead-letter queue decides which of two unique jobs in one slot a redrive returns. */
function mayHavePartitions(choices: Choices, { kind, deadLetters }: QueueRole): boolean {
  if (kind === "unordered" && deadLetters === undefined) return !choices.has("unique-slots");
  return kind !== "bounded";
}

/** A step that deletes a queue. */
export function deleteQueue(name: string): Step {
  return step(callText("deleteQueue", name), ({ client }) => client.deleteQueue(name));
}
