/** Records what a batch handler reports about single messages during one call. */

import { KQueueyError } from "@kqueuey/contract";
import type { BatchContext } from "../../api/batch-handler-types.ts";
import type { MessageContext } from "../../api/queue-handle-types.ts";
import type { Message } from "../../api/types.ts";
import { invalidValue } from "../../validation/arguments.ts";
import { rejectExtraArgument } from "../../validation/unknown-options.ts";

/** The failure of one message. */
export interface Failure {
  readonly error: unknown;
  /** Whether the message is at fault even if the call had other messages. */
  readonly isCertain: boolean;
}

/** The call that the marks belong to. */
interface Call {
  readonly signal: AbortSignal;
  readonly isAborted: boolean;
  readonly hasEnded: boolean;
}

/** The implementation of `BatchContext`. Its functions are properties, so that they can be destructured. */
export class BatchMarks implements BatchContext {
  readonly failures: Map<Message, Failure> = new Map();
  readonly results: Map<Message, unknown> = new Map();
  readonly #jobs: ReadonlyMap<Message, MessageContext>;
  readonly #call: Call;

  constructor(jobs: ReadonlyMap<Message, MessageContext>, call: Call) {
    this.#jobs = jobs;
    this.#call = call;
  }

  get signal(): AbortSignal {
    return this.#call.signal;
  }

  readonly fail: BatchContext["fail"] = (message, error) => {
    this.#checkChange("fail", message);
    // After an abort, the error may be the result of another message's cancellation or slowness.
    this.failures.set(message, { error, isCertain: !this.#call.isAborted });
  };

  readonly retryAlone: BatchContext["retryAlone"] = (message, error) => {
    this.#checkChange("retryAlone", message);
    this.failures.set(message, { error, isCertain: false });
  };

  readonly setResult: BatchContext["setResult"] = (message, result) => {
    this.#checkChange("setResult", message);
    this.results.set(message, result);
  };

  readonly job: BatchContext["job"] = (message) => {
    const job = this.#jobOf("job", message);
    const call = this.#call;
    const send: MessageContext["send"] = (target, followUp, extra?: unknown, list?: unknown) => {
      rejectExtraArgument(extra, list);
      this.#checkChange("job(message).send", message);
      job.send(target, followUp);
    };
    return {
      attempt: message.attempt,
      send,
      progress: job.progress,
      get signal() {
        return call.signal;
      },
    };
  };

  #checkChange(method: string, message: Message): void {
    this.#jobOf(method, message);
    if (!this.#call.hasEnded) return;
    const text = `batch.${method} was called after the handler had ended: await the work that calls it`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }

  #jobOf(method: string, message: Message): MessageContext {
    const job = this.#jobs.get(message);
    if (job !== undefined) return job;
    const expected = "one of the messages that the handler was called with";
    throw invalidValue(`the first argument of batch.${method}`, message, expected);
  }
}
