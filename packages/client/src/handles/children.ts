/** Lists and redrives the descendants of a parent, with one request for each page. */

import { type Child as ChildMessage, formatCount, KQueueyError } from "@kqueuey/contract";
import { childCountsOf } from "../admin/job-details.ts";
import { sumLeftMessages } from "../admin/left-messages.ts";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type { Child, ChildrenOptions, RedrivenChildren } from "../api/child-types.ts";
import type { CallOptions } from "../api/types.ts";
import { limitOfRequests } from "../rpc/with-deadline.ts";
import {
  CALL_RULES,
  checkMessageId,
  checkOptions,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";

const RULES: RulesOf<ChildrenOptions> = { ...CALL_RULES, deadOnly: oneOf(true, false) };
const OVERRIDES = { newFeature: "calls on the children of a parent" } as const;
const PAGE_SIZE = 1_000;

/** Implements `QueueHandle.children`. */
export async function* listChildren(
  calls: QueueCalls,
  id: string,
  given: ChildrenOptions,
): AsyncGenerator<Child, void, undefined> {
  const { deadOnly = false, ...options } = checkOptions("children", given, RULES);
  const query = {
    queue: calls.queue,
    messageId: checkMessageId(id),
    deadOnly,
    maxResults: PAGE_SIZE,
  };
  let forbidden = 0;
  let cursor = "";
  do {
    const page = await calls.execute("listChildren", { cursor, ...query }, options, OVERRIDES);
    yield* page.children.map(childOf);
    if (page.unavailable > 0) {
      const text =
        "the list of children is incomplete, because some queues are unavailable: try again";
      throw new KQueueyError("UNAVAILABLE", text);
    }
    forbidden += page.forbidden;
    cursor = page.cursor;
  } while (cursor !== "");
  if (forbidden === 0) return;
  const text = `the list lacks ${formatCount(forbidden)} of the children, because the access key may not inspect their queues`;
  throw new KQueueyError("ACCESS_DENIED", text, { details: { right: "inspect" } });
}

/** Implements `QueueHandle.redriveChildren`. */
export async function redriveChildren(
  calls: QueueCalls,
  id: string,
  given: CallOptions,
): Promise<RedrivenChildren> {
  const options = checkOptions("redriveChildren", given, CALL_RULES);
  const messageId = checkMessageId(id);
  const nextOptions = limitOfRequests("redriveChildren", calls.timers, options);
  const pages = [];
  let cursor = "";
  do {
    const request = { messageId, cursor, ...calls.head() };
    const page = await calls.execute("redriveChildren", request, nextOptions(), OVERRIDES);
    pages.push(page);
    cursor = page.cursor;
  } while (cursor !== "");
  const redriven = pages.reduce((sum, page) => sum + page.redriven, 0);
  const left = sumLeftMessages(pages.flatMap((page) => page.left));
  return { redriven, ...(left.length > 0 && { left }) };
}

function childOf(child: ChildMessage): Child {
  const { queue, source, messageId, sequence, state, parent, children } = child;
  return {
    queue,
    ...(source !== undefined && { source }),
    messageId,
    sequence: Number(sequence),
    state,
    ...(parent && { parent: { queue: parent.queue, id: parent.id, index: parent.index ?? 0 } }),
    ...(children && { children: childCountsOf(children) }),
  };
}
