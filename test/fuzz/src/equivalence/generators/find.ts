/** Generates the searches across queues. */
import { deepStrictEqual } from "node:assert";
import { CallAborter } from "../../../../../packages/server/src/broker/call-signal.ts";
import type { FoundMessage } from "../../../../../packages/server/src/broker/find-api.ts";
import type { Caller } from "../caller.ts";
import { callText, type Step, step } from "../step.ts";
import type { Generator } from "./choices.ts";

/** The context of a call that goes directly to a broker. */
export const CONTEXT = { principal: "anonymous", signal: new CallAborter() };

/** Searches for a recent message by its id or by its body. */
export const FIND_MESSAGES: Generator = {
  weight: 2,
  generate: (choices) =>
    choices.sent().map(({ label }) => {
      const by = choices.random.pick(["id", "body"]);
      const run = async (caller: Caller) =>
        (await findAll(caller, by === "id" ? caller.id(label) : label)).map(summaryOf).sort();
      return step(callText("find", label, by), run, (found) => found.length > 0);
    }),
};

/** A step that asserts that the id of the latest publish with a stored copy finds exactly the copies in the ledger. */
export function findCopies(): Step {
  return step("findCopies()", async (caller) => {
    const queuesOf = (label: string): string[] =>
      [...caller.copies.queues].flatMap(([queue, copies]) =>
        copies.filter((copy) => copy.label.replace("+envelope", "") === label).map(() => queue),
      );
    const label = [...caller.messages.keys()].findLast((each) => queuesOf(each).length > 0);
    if (label === undefined) return [];
    const holders = (await findAll(caller, caller.id(label))).map(({ holder }) => holder).sort();
    deepStrictEqual(holders, queuesOf(label).sort());
    return holders;
  });
}

async function findAll(caller: Caller, text: string): Promise<FoundMessage[]> {
  // During a failover, a search reports the unavailable queues instead of failing.
  await caller.deployment.avoidFailures();
  const find = caller.deployment.operation(caller.node, "findMessages");
  const found: FoundMessage[] = [];
  let cursor = "";
  do {
    const page = await find(CONTEXT, { text, cursor, queues: [] });
    found.push(...page.matches);
    cursor = page.cursor;
  } while (cursor !== "");
  return found;
}

function summaryOf({ queue, holder, state, message }: FoundMessage): string {
  return [Buffer.from(message.body), queue, holder, state, message.finished?.outcome].join(" ");
}
