/** The native API's methods that list, redrive and count the children of parents. */
import { checkRange, contextFor } from "./caller.ts";
import { subjectOf, toLeftMessages } from "./dead-letters.ts";
import type { Handlers } from "./handler-types.ts";
import { toChildCounts } from "./job-conversion.ts";

/** The methods that `CHILDREN_HANDLERS` serves. */
export type ChildrenMethod = "listChildren" | "redriveChildren" | "countChildren";

const PAGE_SIZES = { min: 1, max: 1_000 };
const PAGE_SIZE_DEFAULT = 100;

/** The handlers of ListChildren, RedriveChildren and CountChildren. */
export const CHILDREN_HANDLERS: Handlers<ChildrenMethod> = {
  async listChildren(broker, caller, { queue, messageId, deadOnly, maxResults, cursor }) {
    const limit = maxResults || PAGE_SIZE_DEFAULT;
    checkRange("max_results", limit, PAGE_SIZES);
    const query = { messageId, cursor, isDeadOnly: deadOnly, limit };
    const page = await broker.listChildren(contextFor(caller, queue, ""), queue, query);
    const children = page.children.map((child) => ({
      ...child,
      sequence: BigInt(child.sequence),
      children: child.children && toChildCounts(child.children),
    }));
    return { ...page, children };
  },
  async redriveChildren(broker, caller, { queue, messageId, cursor, requestId }) {
    const context = contextFor(caller, queue, requestId);
    const done = await broker.redriveChildren(context, queue, { messageId, cursor });
    return { ...done, left: toLeftMessages(done.left) };
  },
  async countChildren(broker, caller, request) {
    const { queue, ...query } = subjectOf(request);
    const counted = await broker.countChildren(contextFor(caller, queue, ""), queue, query);
    return { ...counted, parents: [...counted.parents] };
  },
};
