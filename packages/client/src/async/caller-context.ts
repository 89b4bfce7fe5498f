/**
 * Runs a user's callbacks in the asynchronous context in which they were registered. A worker starts a handler from
 * whatever event freed a slot, often the end of another handler. Without this, the handler would inherit the
 * `AsyncLocalStorage` state of that other job, such as its tenant or its database transaction.
 */
import { AsyncResource } from "node:async_hooks";
import { leaveScope } from "./child-scope.ts";

const RESOURCE_TYPE = "KQueueyWorker";

/** The asynchronous context of the code that created this object. */
export class CallerContext {
  /** The handler of a child may start a worker, whose jobs have nothing to do with that child's parent. */
  readonly #resource = leaveScope(() => new AsyncResource(RESOURCE_TYPE));

  /** Calls `callback` in a copy of the context. Its changes to the context are not visible to later calls. */
  run<A, B, Result>(callback: (a: A, b: B) => Result, a: A, b: B): Result {
    return this.#resource.runInAsyncScope(runInCopy<A, B, Result>, undefined, callback, a, b);
  }
}

/** Each call needs its own resource, because before Node.js 24 `enterWith` stores its value on the current resource. */
function runInCopy<A, B, Result>(callback: (a: A, b: B) => Result, a: A, b: B): Result {
  return new AsyncResource(RESOURCE_TYPE).runInAsyncScope(callback, undefined, a, b);
}
