/**
 * Handles every call that changes something, so that no page has to. Such a call gets a request id, a lost response is
 * reported as an unknown outcome, and the lists on the page learn that they may be out of date.
 */
import type { Transport } from "@connectrpc/connect";
import { createStore, type Store } from "../store.ts";
import { mayHaveTakenEffect, UnknownOutcomeError } from "./problem.ts";

/** The names of the methods that only read. Any other method counts as a change, which is the safe assumption. */
const READING_METHOD = /^(Count|Describe|Explain|Find|Get|List|Peek|Status)/;

/** Increases after every attempt to change something. A series of changes counts once, when it ends. */
export const changeCount: Store<number> = createStore(0);

let changesInFlight = 0;
let announcement: ReturnType<typeof setTimeout> | undefined;

/** Returns a random request id. */
export function newRequestId(): string {
  return `console-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
}

/** Wraps a transport. An interceptor would not do, because the RPC library replaces its error after a timeout. */
export function trackChanges(transport: Transport): Transport {
  return {
    stream: (...args) => transport.stream(...args),
    async unary(...args) {
      const [method, signal, timeoutMs, header, input, context] = args;
      if (READING_METHOD.test(method.name)) return transport.unary(...args);
      // A browser resends a request by itself if a reused connection closes, which must not repeat the change.
      const request = { requestId: newRequestId(), ...input };
      changesInFlight += 1;
      try {
        return await transport.unary(method, signal, timeoutMs, header, request, context);
      } catch (error) {
        if (!mayHaveTakenEffect(error)) throw error;
        throw new UnknownOutcomeError(error, describeCall(method.name, request));
      } finally {
        changesInFlight -= 1;
        announceChange();
      }
    },
  };
}

function describeCall(method: string, request: Readonly<Record<string, unknown>>): string {
  const subject = request["topic"] || request["queue"];
  return typeof subject === "string" ? `the call ${method} on ${subject}` : `the call ${method}`;
}

/** Waits until the caller has had the chance to start its next change. */
function announceChange(): void {
  clearTimeout(announcement);
  announcement = setTimeout(() => {
    if (changesInFlight === 0) changeCount.set(changeCount.get() + 1);
  });
}
