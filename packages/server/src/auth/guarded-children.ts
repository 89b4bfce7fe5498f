/** Guards the calls on the children of parents. A child needs the same rights as a call on that message alone. */
import { KQueueyError } from "@kqueuey/contract";
import type { CallContext } from "../broker/call-context.ts";
import type { ChildrenApi, MayInspect, MayRedrive } from "../broker/children-api.ts";
import type { Authorizer } from "./authorizer.ts";
import type { GuardCall } from "./call-guard.ts";
import { checkRetry } from "./guarded-jobs.ts";

/** Returns the calls of `broker` with their checks. */
export function guardChildCalls(
  broker: ChildrenApi,
  authorizer: Authorizer,
  guarded: GuardCall,
): ChildrenApi {
  const mayInspect = (context: CallContext): MayInspect =>
    memoized((queue) => authorizer.authorize(context, "peekMessages", queue) === undefined);
  const mayRedrive = (context: CallContext): MayRedrive =>
    memoized((store, owner, needsSendRight) => {
      try {
        checkRetry(
          authorizer,
          context,
          store,
        )(owner, needsSendRight ? "subscriber" : "destination");
        return true;
      } catch (error) {
        if (KQueueyError.is(error) && error.code === "ACCESS_DENIED") return false;
        throw error;
      }
    });
  return {
    listChildren: guarded("listChildren", (context, queue, query) =>
      broker.listChildren(context, queue, query, mayInspect(context)),
    ),
    redriveChildren: guarded("redriveChildren", (context, queue, page) =>
      broker.redriveChildren(context, queue, page, mayRedrive(context)),
    ),
    countChildren: guarded("countChildren", (context, queue, query) =>
      broker.countChildren(context, queue, query, mayInspect(context)),
    ),
  };
}

/** One call asks about the same few queues for thousands of messages. */
function memoized<Args extends readonly (string | boolean)[]>(
  decide: (...args: Args) => boolean,
): (...args: Args) => boolean {
  const decisions = new Map<string, boolean>();
  return (...args) => {
    const key = args.join(" ");
    const decision = decisions.get(key) ?? decide(...args);
    decisions.set(key, decision);
    return decision;
  };
}
