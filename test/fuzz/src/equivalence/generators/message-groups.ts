/** Generates the step that lists message groups, and checks the list and the searches against an unfiltered peek. */
import { deepStrictEqual } from "node:assert";
import { CallAborter } from "../../../../../packages/server/src/broker/call-signal.ts";
import type {
  PeekedMessage,
  PeekQuery,
} from "../../../../../packages/server/src/broker/inspect-api.ts";
import type { Caller } from "../caller.ts";
import { callText, step } from "../step.ts";
import type { Generator } from "./choices.ts";

const CONTEXT = { principal: "anonymous", signal: new CallAborter() };

/** Each group has the messages that a search for it finds, and a search for an id finds that message. */
export const LIST_MESSAGE_GROUPS: Generator = {
  weight: 2,
  generate(choices) {
    const { name } = choices.queue();
    const run = (caller: Caller) => listAndSearch(caller, name);
    return [step(callText("listMessageGroups", name), run, ({ groups }) => groups.length > 0)];
  },
};

async function listAndSearch(caller: Caller, queue: string) {
  // These calls bypass the client, so nothing would retry them.
  await caller.deployment.avoidFailures();
  const all = await search(caller, queue, { limit: 100 });
  const list = await caller.deployment.operation(caller.node, "listMessageGroups")(
    CONTEXT,
    queue,
    "",
  );
  const { groupId = "none", messages = 0 } = list.groups[0] ?? {};
  const ofGroup = await search(caller, queue, { groupId });
  const byId = await search(caller, queue, { search: all.at(-1)?.messageId ?? "none" });
  // A move task or a waiting receive can change the queue between these reads.
  const isUnchanged = idsOf(all) === idsOf(await search(caller, queue, { limit: 100 }));
  if (isUnchanged) {
    deepStrictEqual(idsOf(ofGroup), idsOf(all.filter((message) => message.groupId === groupId)));
    deepStrictEqual(ofGroup.length, messages);
    deepStrictEqual(idsOf(byId), idsOf(all.slice(-1)));
  }
  return list;
}

async function search(caller: Caller, queue: string, filter: Partial<PeekQuery>) {
  const peek = caller.deployment.operation(caller.node, "peekMessages");
  const found: PeekedMessage[] = [];
  let after: number | undefined = 0;
  while (after !== undefined) {
    const query: PeekQuery = { state: "all", after, limit: 2, bodyBytes: 0, ...filter };
    const page = await peek(CONTEXT, queue, query);
    found.push(...page.messages);
    after = page.nextAfter;
  }
  return found;
}

function idsOf(messages: readonly PeekedMessage[]): string {
  return messages
    .map(({ messageId }) => messageId)
    .sort()
    .join();
}
