/**
 * Lets the client find out that the handler of a child sends a new parent. That message would not keep the child's own
 * parent waiting, which would then run on incomplete work.
 *
 * The storage is shared by all clients, because a handler may send with another client than its worker's. Node.js
 * tracks promises for it only after its first use, so programs without children pay nothing.
 */
import { AsyncLocalStorage } from "node:async_hooks";

/** One call of a handler. */
interface HandlerCall {
  readonly hasEnded: boolean;
}

const storage = new AsyncLocalStorage<HandlerCall>();

/** Calls `handler`, which processes a child, and returns its result. */
export function runInChildScope<Result>(call: HandlerCall, handler: () => Result): Result {
  return storage.run(call, handler);
}

/** Whether the caller belongs to the handler of a child. A timer may outlast the handler that started it. */
export function isInChildScope(): boolean {
  return storage.getStore()?.hasEnded === false;
}
