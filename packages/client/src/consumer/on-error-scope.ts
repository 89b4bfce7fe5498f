/**
 * Distinguishes an acknowledgement by `onError` from one by the handler, which may be running at the same time. Both
 * have the same message, but only the handler knows whether the follow-up messages that it has added are complete.
 *
 * Node.js tracks promises for the storage only after its first use, so the error of a handler that has thrown, and the
 * default `onError`, do not use it.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { FollowUps } from "../follow-ups/completion.ts";

/** What a handler has added to its job, and how far it has got. */
export interface FollowUpSource {
  readonly followUps: FollowUps | undefined;
  /** Whether the handler has ended, so that it can add no follow-up message. */
  readonly hasEnded: boolean;
  /** Whether the handler has returned with its work done, so that its follow-up messages are complete. */
  readonly isFinished: boolean;
}

const storage = new AsyncLocalStorage<FollowUpSource>();

/** Calls `onError` for the job of `handler`, and returns its result. */
export function runInOnErrorScope<Result>(
  handler: FollowUpSource | undefined,
  onError: () => Result,
): Result {
  if (handler === undefined || handler.isFinished) return onError();
  if (handler.hasEnded && handler.followUps === undefined) return onError();
  return storage.run(handler, onError);
}

/** Returns the follow-up messages that the caller's acknowledgement stores. Those of `onError` must be complete. */
export function followUpsToStore(handler: FollowUpSource | undefined): FollowUps | undefined {
  if (handler?.followUps === undefined) return undefined;
  return handler.isFinished || storage.getStore() !== handler ? handler.followUps : undefined;
}
