/** Lets the job workload use plain JSON over HTTP. A failed call is retried on the next node with its request id. */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { KQueueyError, type ReceiptOutcome } from "@kqueuey/client";
import { isErrorCode } from "@kqueuey/contract";
import type { QueuePorts } from "@kqueuey/stack/workload";
import {
  at,
  CallFailure,
  type CallOptions,
  call,
  listAt,
  numberAt,
  textAt,
} from "../harness/rpc.ts";

/** How an application reaches its cluster. */
export interface HttpOptions extends Pick<CallOptions, "ca" | "accessKey"> {
  readonly endpoints: readonly string[];
  /** How long a call is retried. */
  readonly timeoutMs: number;
  /** Called for each HTTP request that fails and is retried. */
  readonly onRetry?: (error: Error) => void;
}

const ATTEMPT_MS = 5_000;
const RETRY_MS = 50;

/** Returns the calls of one application for each queue. They send only bodies, and stop retrying at `signal`. */
export function httpPorts(
  options: HttpOptions,
  signal: AbortSignal,
): (queue: string) => QueuePorts {
  const { endpoints, ca, accessKey } = options;
  let turn = 0;
  const request = async (method: string, fields: object): Promise<unknown> => {
    const body = { requestId: randomUUID(), ...fields };
    const deadlineMs = performance.now() + options.timeoutMs;
    for (let attempt = turn; ; turn = ++attempt) {
      const url = endpoints[attempt % endpoints.length] ?? "";
      try {
        return await call(url, `QueueService/${method}`, body, {
          timeoutMs: ATTEMPT_MS,
          ca,
          accessKey,
        });
      } catch (error) {
        if (!(error instanceof CallFailure)) throw error;
        if (!error.retryable) throw errorOf(error.code, error.message);
        if (signal.aborted || performance.now() > deadlineMs)
          throw errorOf(error.code || "UNAVAILABLE", error.message);
        options.onRetry?.(error);
      }
      await pause(RETRY_MS);
    }
  };
  return (queue) => queuePorts((method, fields) => request(method, { queue, ...fields }));
}

function queuePorts(request: (method: string, fields: object) => Promise<unknown>): QueuePorts {
  return {
    async sendBatch(batch) {
      const messages = batch.map(({ body }) => ({ text: body }));
      const ids = listAt(await request("Send", { messages }), "results").map((result) => {
        const messageId = textAt(result, "messageId");
        if (messageId === "") throw entryErrorOf(result);
        return {
          messageId,
          sequence: numberAt(result, "sequence"),
          duplicate: at(result, "duplicate") === true,
        };
      });
      return { ids, failures: [] };
    },
    async receive(options) {
      return listAt(await request("Receive", options), "messages").map((message) => ({
        id: textAt(message, "messageId"),
        text: textAt(message, "text"),
        receiptHandle: textAt(message, "receiptHandle"),
        attempt: numberAt(message, "receiveCount"),
        fencingToken: numberAt(message, "fencingToken"),
      }));
    },
    async tombstone(messages) {
      const receiptHandles = messages.map(({ receiptHandle }) => receiptHandle);
      return listAt(await request("Tombstone", { receiptHandles }), "results").map(outcomeOf);
    },
    release(messages, { delayMs }) {
      const entries = messages.map(({ receiptHandle }) => ({ receiptHandle, delayMs }));
      return request("Release", { entries });
    },
  };
}

function outcomeOf(result: unknown): ReceiptOutcome {
  const outcome = textAt(result, "outcome");
  if (outcome === "effective" || outcome === "gone" || outcome === "stale") return { outcome };
  return { outcome: "error", error: entryErrorOf(result) };
}

function entryErrorOf(result: unknown): KQueueyError {
  return errorOf(textAt(at(result, "error"), "code"), JSON.stringify(result));
}

function errorOf(code: string, message: string): KQueueyError {
  return new KQueueyError(isErrorCode(code) ? code : "INTERNAL", message);
}
