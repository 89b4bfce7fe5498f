/** The load's adapter for plain JSON over HTTP. A failed call is retried on the next node with the same request id. */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { CallFailure, call, listAt, numberAt, textAt } from "../harness/rpc.ts";
import type { Caller, CallerOptions, Outcome, Received } from "./caller.ts";

const ATTEMPT_MS = 3_000;
const RETRY_FOR_MS = 15_000;
const RETRY_MS = 100;

/** Makes calls without a client library. */
export class HttpCaller implements Caller {
  readonly name: string;
  readonly #options: CallerOptions;
  #endpointIndex: number;

  constructor(options: CallerOptions, endpointIndex = 0) {
    this.name = options.name;
    this.#options = options;
    this.#endpointIndex = endpointIndex;
  }

  async send(bodies: readonly string[]): Promise<readonly (string | undefined)[]> {
    const messages = bodies.map((text) => ({ text }));
    const results = listAt(await this.#call("Send", { messages }), "results");
    return results.map((result) => textAt(result, "messageId") || undefined);
  }

  async receive(count: number, waitMs: number): Promise<readonly Received[]> {
    const response = await this.#call("Receive", { maxMessages: count, waitMs });
    return listAt(response, "messages").map((message) => ({
      body: textAt(message, "text"),
      messageId: textAt(message, "messageId"),
      receiptHandle: textAt(message, "receiptHandle"),
      receiveCount: numberAt(message, "receiveCount"),
      fencingToken: numberAt(message, "fencingToken"),
      leaseMs: numberAt(message, "leaseRemainingMs"),
    }));
  }

  async tombstone(messages: readonly Received[]): Promise<readonly Outcome[]> {
    const receiptHandles = messages.map((message) => message.receiptHandle);
    const response = await this.#call("Tombstone", { receiptHandles });
    return listAt(response, "results").map((result) => outcomeOf(textAt(result, "outcome")));
  }

  async release(messages: readonly Received[]): Promise<void> {
    const entries = messages.map(({ receiptHandle }) => ({ receiptHandle }));
    await this.#call("Release", { entries });
  }

  async close(): Promise<void> {
    await Promise.resolve();
  }

  async #call(method: string, fields: Readonly<Record<string, unknown>>): Promise<unknown> {
    const { endpoints, queue } = this.#options;
    const body = { queue, requestId: randomUUID(), ...fields };
    const deadlineMs = performance.now() + RETRY_FOR_MS;
    for (;;) {
      const endpoint = endpoints[this.#endpointIndex % endpoints.length] ?? "";
      try {
        return await call(endpoint, `QueueService/${method}`, body, { timeoutMs: ATTEMPT_MS });
      } catch (error) {
        const permanent = error instanceof CallFailure && !error.retryable;
        if (permanent || performance.now() > deadlineMs) throw error;
      }
      this.#endpointIndex += 1;
      await pause(RETRY_MS);
    }
  }
}

/** Converts an outcome string of the API to an `Outcome`. */
export function outcomeOf(outcome: string): Outcome {
  return outcome === "effective" || outcome === "gone" || outcome === "stale" ? outcome : "unknown";
}
