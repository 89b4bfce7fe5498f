/** Ties the calls that may send a parent to the handler of the child that makes them. */
import { isRecord, KQueueyError } from "@kqueuey/contract";
import { currentChildScope, keepInScope, leaveScope } from "../async/child-scope.ts";

const NESTED_IN_JOINED =
  "a fanOut that joins the parent of a job cannot have a child with the option children: " +
  "send an ordinary child, and call fanOut in its handler";

/** Runs a call of `send`. */
export function sendInScope<Result>(
  message: unknown,
  send: () => Promise<Result>,
): Promise<Result> {
  const scope = currentChildScope();
  if (scope === undefined || !mayJoin(message)) return send();
  return keepInScope(scope, { isAwaited: true }, send);
}

/** Runs a call of `sendBatch`. Only an array can be examined without consuming it. */
export function sendBatchInScope<Result>(
  messages: unknown,
  send: () => Promise<Result>,
): Promise<Result> {
  const scope = currentChildScope();
  if (scope === undefined) return send();
  return keepInScope(scope, { isAwaited: Array.isArray(messages) && messages.some(mayJoin) }, send);
}

/** Runs a call of `fanOut`, whose argument has not been validated yet. */
export function fanOutInScope<Result>(
  fanOut: unknown,
  send: () => Promise<Result>,
): Promise<Result> {
  const { parent, children } = isRecord(fanOut) ? fanOut : {};
  const { joins } = isRecord(parent) ? parent : {};
  const scope = currentChildScope();
  if (joins === false) return scope === undefined ? send() : leaveScope(send);
  const isJoining = scope !== undefined || isSet(joins);
  // The second call for a nested parent would join too, and so create another parent with a private key.
  if (isJoining && Array.isArray(children) && children.some(hasChildren))
    return Promise.reject(new KQueueyError("INVALID_ARGUMENT", NESTED_IN_JOINED));
  return scope === undefined ? send() : keepInScope(scope, { isAwaited: true }, send);
}

function mayJoin(message: unknown): boolean {
  return hasChildren(message) && message["joins"] !== false;
}

/** A received parent that is sent on has counts in this property, and is not a new parent. */
function hasChildren(message: unknown): message is Readonly<Record<string, unknown>> {
  return isRecord(message) && isSet(message["children"]) && !isRecord(message["children"]);
}

function isSet(value: unknown): boolean {
  return value !== undefined && value !== null;
}
