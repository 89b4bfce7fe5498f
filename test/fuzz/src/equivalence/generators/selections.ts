/**
 * Generates the calls that count dead letters and act on the counted selection. A selection's token describes the
 * partitions of its store, so it stays within one step and is not compared.
 */
import assert from "node:assert/strict";
import type {
  DeadLetterFilter,
  DeadLetterSelection,
} from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import { anyMessage } from "./arguments.ts";
import type { Choices, Generator } from "./choices.ts";
import { create, failAll, infallible } from "./dead-letters.ts";
import { readAllQueues } from "./inspection.ts";
import { failOnce } from "./jobs.ts";
import { inOwnRound } from "./moves.ts";
import type { QueueRole } from "./queue-roles.ts";
import { maybeRepartition } from "./queues.ts";

type Target = string | DeadLetterFilter;

/** The generators of the operations on selections. */
export const SELECTION_GENERATORS = {
  describeDeadLetters: {
    weight: 2,
    needs: ["dead-letters"],
    generate: (choices) => [describeLetters(drawTarget(choices, choices.source()))],
  },
  deleteDeadLetters: {
    weight: 1,
    needs: ["dead-letters"],
    generate(choices) {
      const queue = choices.source();
      const messages = choices.several(3, () => anyMessage(choices, queue));
      return [
        ...failOnce(queue, messages),
        ...maybeRepartition(choices, choices.random.pick([queue, queue.deadLetters ?? queue])),
        purgeLetters(drawTarget(choices, queue)),
        readAllQueues(),
      ];
    },
  },
} satisfies Record<string, Generator>;

/** The generator of a scenario that states its result, because one node could break its rules too. */
export const ACT_ON_SELECTION: Generator = {
  weight: 1,
  needs: ["dead-letters", "moves"],
  generate: ({ random }) => [
    actOnSelection(random.pick(["", ".fifo"]), random.pick(["redrive", "purge"])),
  ],
};

/**
 * A step that counts a shared store with a live message and a letter of a deleted source. Before it acts on the
 * selection, the store gets new partitions and a further letter.
 */
export function actOnSelection(suffix: string, action: "redrive" | "purge"): Step {
  return infallible(callText("actOnSelection", suffix, action), async (caller) => {
    const { client, deployment } = caller;
    const [store, kept, deleted] = [`store${suffix}`, `kept${suffix}`, `deleted${suffix}`];
    const fail = async (queue: string, body: string): Promise<void> => {
      await client.queue(queue).send({ body, groupId: "g" });
      await failAll(caller, queue);
    };
    await caller.sleepUntil(ROUND_MS);
    await create(caller, store, {});
    for (const name of [kept, deleted])
      await create(caller, name, { deadLetter: { queue: store, maximumReceives: 1 } });
    await client.queue(store).send({ body: "live", groupId: "g" });
    await fail(deleted, "orphan");
    await fail(kept, "counted");
    await client.deleteQueue(deleted);
    const { selection, count, otherMessages } = await client.describeDeadLetters({ store });
    assert.ok(selection);
    assert.deepEqual([count, otherMessages], [2, 1]);
    await caller.sleepUntil(ROUND_MS);
    if (deployment.layout.hasPartitions) await client.setQueueAttributes(store, { partitions: 3 });
    await fail(kept, "later");
    assert.deepEqual(await textsIn(caller, selection), ["counted", "orphan"]);
    if (action === "purge") {
      await deployment.avoidFailures();
      assert.deepEqual(await client.purgeDeadLetters(selection), { deleted: 2 });
      assert.deepEqual(await textsIn(caller, store), ["later", "live"]);
    } else {
      const [task] = await inOwnRound(
        caller,
        () => client.redrive(selection),
        () => client.listRedrives({ store }),
      );
      const left = [{ reason: "source_deleted", count: 1 }];
      assert.deepEqual([task?.status, task?.moved, task?.left], ["completed", 1, left]);
      assert.deepEqual(await textsIn(caller, store), ["later", "live", "orphan"]);
      assert.deepEqual(await textsIn(caller, kept), ["counted"]);
    }
    for (const name of [kept, store]) await client.deleteQueue(name);
  });
}

function drawTarget({ random }: Choices, { name: source, deadLetters }: QueueRole): Target {
  const store = deadLetters?.name ?? source;
  return random.pick([source, store, { source }, { store }, { source, store }]);
}

function describeLetters(target: Target): Step {
  const run = async (caller: Caller) => {
    const { selection, ...counts } = await caller.client.describeDeadLetters(target);
    const texts = selection && (await textsIn(caller, selection));
    return { store: selection?.store, source: selection?.source, texts, ...counts };
  };
  return step(callText("describeAndListDeadLetters", target), run, ({ count }) => count > 0);
}

/** The retry of a call does not count the letters that an earlier attempt has deleted. */
function purgeLetters(target: Target): Step {
  const run = async ({ client, deployment }: Caller) => {
    await deployment.avoidFailures();
    return client.purgeDeadLetters(target);
  };
  return step(callText("purgeDeadLetters", target), run, ({ deleted }) => deleted > 0);
}

/** Reads small pages, so that a list continues across partitions. */
async function textsIn({ client }: Caller, from: string | DeadLetterSelection): Promise<string[]> {
  const options = { limit: 2, ...(typeof from === "string" && { state: "all" as const }) };
  let page = await client.peekMessages(from, options);
  const messages = [...page.messages];
  while (page.nextAfter !== undefined) {
    page = await client.peekMessages(from, { after: page.nextAfter, ...options });
    messages.push(...page.messages);
  }
  return messages.map(({ text = "" }) => text).sort();
}
