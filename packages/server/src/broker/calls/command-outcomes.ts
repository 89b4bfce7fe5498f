/** The steps that the commands of job control share. */
import { KQueueyError } from "@kqueuey/contract";
import type { JobOutcome, RequestId } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { callEngine, unexpectedReply } from "./engine-call.ts";
import type { Holder } from "./holders.ts";
import type { CommandOutcome, QueueCalls } from "./queue-calls.ts";

/** Returns the outcome of a job command that was not rejected. */
export function asJobOutcome(outcome: CommandOutcome): JobOutcome {
  if (outcome.kind === "job") return outcome;
  throw unexpectedResult(outcome.kind);
}

/** Creates the error for a result that a job command cannot have. */
export function unexpectedResult(result: string): KQueueyError {
  return new KQueueyError(
    "INTERNAL",
    `unexpected outcome "${result}" of a job command: please report this bug`,
  );
}

/** Returns whether an earlier attempt of the call may have been applied. */
export function mayBeRetry({ requestId, isFirstTry }: CallContext): boolean {
  return requestId !== undefined && isFirstTry !== true;
}

/**
 * Asks the leader of a group whether it has applied an earlier attempt of a call. If it has, any command of the same
 * kind with this request id returns the original outcome.
 */
export async function wasApplied(
  { engine }: QueueCalls,
  context: CallContext,
  { group }: Pick<Holder, "group">,
  id: RequestId,
): Promise<boolean> {
  if (id.kind !== "hash" || !mayBeRetry(context)) return false;
  const reply = await callEngine(engine, group, {
    kind: "isKnown",
    hash: id.hash,
    caller: context.signal,
  });
  if (reply.kind !== "known") throw unexpectedReply(reply);
  return reply.isKnown;
}
