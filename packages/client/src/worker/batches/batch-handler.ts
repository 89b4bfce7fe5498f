/** Wraps a batch handler as a `MessageHandler` that a worker recognises. */

import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { BatchHandler, BatchHandlerOptions } from "../../api/batch-handler-types.ts";
import type { MessageHandler } from "../../api/queue-handle-types.ts";
import {
  checkOptions,
  integerInRange,
  invalidValue,
  numberInRange,
  type RulesOf,
} from "../../validation/arguments.ts";
import { BatchMarks } from "./batch-marks.ts";

/** The symbol is registered, because the worker may come from another copy of this package. */
const DEFINITION = Symbol.for("@kqueuey/client/batchHandler");
const RULES: RulesOf<BatchHandlerOptions> = {
  maxMessages: integerInRange({ min: 1, max: RELAXED_LIMITS.receiveMessages.max }),
  maxWaitMs: numberInRange(0, 300_000),
  maxBytes: integerInRange({ min: 1, max: Number.MAX_SAFE_INTEGER }),
};

/** A batch handler and its effective options. */
export interface BatchDefinition {
  readonly handler: BatchHandler;
  readonly maxMessages: number;
  readonly maxWaitMs: number;
  readonly maxBytes: number;
}

/**
 * Creates a handler for {@link QueueHandle.work} that gets an array of messages. The worker's `concurrency` then counts
 * batches, `handlerTimeoutMs` applies to each call, and `prefetch` has no effect. Pass the result directly to `work`:
 * any other caller, such as a wrapper or a test double, runs batches of one message.
 *
 * ```ts
 * import { batchHandler, createClient } from "@kqueuey/client";
 *
 * const client = createClient({ endpoints: ["http://127.0.0.1:9324"] });
 * client.queue("events").work(batchHandler((messages) => console.log(messages.length), { maxWaitMs: 200 }));
 * ```
 */
export function batchHandler<Data = unknown, Result = unknown>(
  handler: BatchHandler<Data, Result>,
  options?: BatchHandlerOptions,
): MessageHandler<Data, Result>;
export function batchHandler(
  handler: BatchHandler,
  options: BatchHandlerOptions = {},
): MessageHandler {
  if (typeof handler !== "function") {
    throw invalidValue("the handler", handler, "a function, such as async (messages) => { … }");
  }
  const {
    maxMessages = 100,
    maxWaitMs = 0,
    maxBytes = RELAXED_LIMITS.receiveBytes.max,
  } = checkOptions("batchHandler", options, RULES);
  const definition: BatchDefinition = { handler, maxMessages, maxWaitMs, maxBytes };
  const handleOne: MessageHandler = async (message, job) => {
    const call = {
      // The worker must see whether the handler takes its signal.
      get signal() {
        return job.signal;
      },
      isAborted: false,
      hasEnded: false,
    };
    const marks = new BatchMarks(new Map([[message, job]]), call);
    await handler([message], marks);
    const failure = marks.failures.get(message);
    if (failure !== undefined) throw failure.error;
    return marks.results.get(message);
  };
  return Object.assign(handleOne, { [DEFINITION]: definition });
}

/** Returns the definition of a handler that `batchHandler` created, and undefined for any other handler. */
export function batchDefinitionOf(handler: MessageHandler): BatchDefinition | undefined {
  return Reflect.get(handler, DEFINITION);
}
