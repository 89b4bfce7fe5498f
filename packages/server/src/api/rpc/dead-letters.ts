/** The native API's methods for selections of dead letters, and the check that the other methods share. */
import { KQueueyError, type RpcRequest } from "@kqueuey/contract";
import type {
  DeadLetterQuery,
  DeadLetterSelection,
  LeftMessages,
} from "../../broker/dead-letter-api.ts";
import { checkQueueName, checkRange, contextFor } from "./caller.ts";
import type { Handlers } from "./handler-types.ts";

/** The handlers of DescribeDeadLetters and DeleteDeadLetters. */
export const DEAD_LETTER_HANDLERS: Handlers<"describeDeadLetters" | "deleteDeadLetters"> = {
  async describeDeadLetters(broker, caller, request) {
    const queue = request.queue || request.source || request.store;
    const query = { ...queryOf(request), isForPurge: request.isForPurge };
    const found = await broker.describeDeadLetters(contextFor(caller, queue, ""), queue, query);
    return { ...found, sources: [...found.sources], elsewhere: [...found.elsewhere] };
  },
  async deleteDeadLetters(broker, caller, request) {
    const { queue, selection } = subjectOf({ queue: "", selection: request.selection });
    if (selection === undefined) throw invalid("selection is missing: call DescribeDeadLetters");
    const after = Number(request.after);
    checkRange("after", after, { min: 0, max: 2 ** 48 - 1 });
    const context = contextFor(caller, queue, request.requestId);
    const done = await broker.deleteDeadLetters(context, queue, { selection, after });
    return {
      deleted: done.deleted,
      left: toLeftMessages(done.left),
      nextAfter: done.nextAfter === undefined ? undefined : BigInt(done.nextAfter),
    };
  },
};

/** Returns the queue that a request is about, which is the store if it has a selection. */
export function subjectOf(request: {
  readonly queue: string;
  readonly selection?: DeadLetterSelection | undefined;
}): { readonly queue: string; readonly selection?: DeadLetterSelection } {
  if (request.selection === undefined) return { queue: request.queue };
  if (request.queue !== "") throw invalid("give either queue or selection, not both");
  const { store, source, token } = request.selection;
  if (source !== undefined) checkQueueName(source);
  return { queue: store, selection: { store, source, token } };
}

/** Converts what an action has left to its protobuf form. */
export function toLeftMessages(
  left: readonly LeftMessages[],
): { readonly reason: string; readonly count: bigint }[] {
  return left.map(({ reason, count }) => ({ reason, count: BigInt(count) }));
}

function queryOf(request: RpcRequest<"describeDeadLetters">): DeadLetterQuery {
  const { queue, source, store, onlyDeletedSources } = request;
  if ((queue === "") === (source === "" && store === ""))
    throw invalid("give either queue, or one or both of source and store");
  if (queue === "" && source === "") return { as: "store", onlyDeletedSources };
  if (onlyDeletedSources) throw invalid("only_deleted_sources requires a store without a source");
  if (queue !== "") return { as: "name" };
  if (store !== "") checkQueueName(store);
  return { as: "source", store: store || undefined };
}

function invalid(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}
