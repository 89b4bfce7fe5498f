/** Generates the steps that turn a queue's history on and check it. Every later round then compares that history. */
import assert from "node:assert/strict";
import type { PeekedMessage, PeekedPage } from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import type { Generator } from "./choices.ts";

/** No record expires while a program runs. */
const ATTRIBUTES = { historyMs: 86_400_000 };

/** Turns on the history of a queue, and cancels a recent message, which must then have a record. */
export const HISTORY: Generator = {
  weight: 3,
  generate: (choices) => [
    keepHistory(choices.queue().name),
    ...choices
      .sent()
      .flatMap(({ queue, label }) => [keepHistory(queue), cancelAndFind(queue, label)]),
  ],
};

function keepHistory(queue: string): Step {
  return step(callText("setQueueAttributes", queue, ATTRIBUTES), async ({ client }) => {
    await client.setQueueAttributes(queue, ATTRIBUTES);
  });
}

function cancelAndFind(queue: string, label: string): Step {
  return step(callText("cancelAndFindRecord", queue, label), async (caller) => {
    const { client } = caller;
    const id = caller.id(label);
    const { reason } = await client.explainMessage(queue, id);
    const start = await client.peekMessages(queue, { state: "finished", cursor: "" });
    const outcome = await client.queue(queue).cancel(id);
    const { record, history } = await client.explainMessage(queue, id);
    if (outcome === "cancelled" && reason !== "dead_letter" && history !== undefined) {
      assert.deepEqual([record?.id, record?.finished?.outcome], [id, "cancelled"]);
      const options = {
        state: "finished",
        cursor: start.follow?.cursor ?? "",
        limit: 100,
      } as const;
      const { messages, follow } = await client.peekMessages(queue, options);
      const own = messages.filter(
        (each) => each.id === id && each.finished?.outcome === "cancelled",
      );
      assert.deepEqual([own.length, follow?.hasGap], [1, false]);
    }
    return record;
  });
}

/** Reads a history in small pages. Ids are left out, because the caller may never have seen the message. */
export async function readHistory(caller: Caller, queue: string): Promise<object[]> {
  const records: PeekedMessage[] = [];
  for (let after: number | undefined = 0; after !== undefined;) {
    const options = { state: "finished", limit: 5 } as const;
    const page: PeekedPage = await caller.client.peekMessages(queue, { after, ...options });
    records.push(...page.messages);
    after = page.nextAfter;
  }
  return records
    .map(({ id: _, ...record }) => ({
      label: `${record.text} ${record.finished?.outcome} ${record.attempts}`,
      ...record,
      sentAtMs: record.sentAtMs,
    }))
    .sort(
      (one, other) => one.label.localeCompare(other.label, "en") || one.sentAtMs - other.sentAtMs,
    );
}
