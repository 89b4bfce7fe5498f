/**
 * Lets the client find out that the handler of a child sends a new parent, which must then join the child's own parent.
 *
 * The storage is shared by all clients and all copies of this package, because a handler may send with another client
 * than its worker's. Node.js tracks promises for it only after its first use, so programs without children pay nothing.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { isPromiseLike } from "./promise-like.ts";

/** One call of a handler, or of a method that the handler has called. */
interface Call {
  readonly hasEnded: boolean;
}

/** What the code of a child's handler knows about its job. Other releases of this package read these properties too. */
interface ChildScope {
  readonly call: Call;
  /** Undefined in a batch handler, which has several jobs. */
  readonly job: { readonly receiptHandle: string } | undefined;
  /** The unfinished calls for which the acknowledgement must wait. */
  readonly awaited: Set<Promise<unknown>>;
}

const STORAGE = Symbol.for("@kqueuey/client/childScope");
const storage: AsyncLocalStorage<ChildScope | undefined> =
  Reflect.get(globalThis, STORAGE) ?? new AsyncLocalStorage();
Reflect.defineProperty(globalThis, STORAGE, { value: storage });

/**
 * Calls `handler`, which processes a child, and returns its result. If the handler returns while it is still sending a
 * parent, the result waits for that call and fails with it. The outer parent could otherwise run too early.
 *
 * The scope ends only if the handler succeeds. A failed `Promise.all` leaves its other tasks running, and their parents
 * must not become independent ones, which would survive the cancellation of the flow and be sent again by a retry.
 */
export function runInChildScope(job: ChildScope["job"], handler: () => unknown): unknown {
  const call = { hasEnded: false };
  const awaited = new Set<Promise<unknown>>();
  const finish = (value: unknown): unknown => {
    if (awaited.size > 0) return Promise.all(awaited).then(() => finish(value));
    call.hasEnded = true;
    return value;
  };
  return storage.run({ call, job, awaited }, () => {
    const result = handler();
    return isPromiseLike(result) ? Promise.resolve(result).then(finish) : finish(result);
  });
}

/** Returns the scope if the caller belongs to a child's handler. A timer may outlast the handler that started it. */
export function currentChildScope(): ChildScope | undefined {
  const scope = storage.getStore();
  return scope?.call.hasEnded === false ? scope : undefined;
}

/**
 * Keeps a call in the scope in which it was made, even if it converts its messages after the handler has ended. With
 * `isAwaited`, the job is not acknowledged before the call has succeeded.
 */
export function keepInScope<Result>(
  scope: ChildScope,
  { isAwaited }: { readonly isAwaited: boolean },
  send: () => Promise<Result>,
): Promise<Result> {
  const call = { hasEnded: false };
  // The caller gets the derived promise, so that Node.js still reports an unhandled rejection.
  const sent = storage.run({ ...scope, call }, send).finally(() => {
    call.hasEnded = true;
    scope.awaited.delete(sent);
  });
  if (isAwaited) scope.awaited.add(sent);
  return sent;
}

/** Makes a call as if its caller were not the handler of a child. */
export function leaveScope<Result>(send: () => Result): Result {
  return storage.run(undefined, send);
}
