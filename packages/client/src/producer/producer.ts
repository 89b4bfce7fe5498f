/** The sending side of a queue handle or a topic handle. It validates each call's options and traces the call. */

import { isRecord } from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import type { CallOptions, SendBatchOptions, SendBatchResult, Sent } from "../api/types.ts";
import type { BatcherConfig } from "../async/batcher.ts";
import { noop } from "../async/noop.ts";
import { retainOwner } from "../async/retain-owner.ts";
import { withDeadline } from "../rpc/with-deadline.ts";
import type { Tracing } from "../tracing/tracing.ts";
import {
  CALL_RULES,
  checkMessageCollection,
  checkOptions,
  oneOf,
  type RulesOf,
  rejectMisplacedOptions,
} from "../validation/arguments.ts";
import type { DataSchema, InvalidMessage } from "../validation/data-schema.ts";
import { isBatchKeyOption } from "./keyed-batch.ts";
import { rejectMessageOptions } from "./outgoing-message.ts";
import { Sender, type SenderDeps } from "./sender.ts";
import { serialiseMessage } from "./typed-messages.ts";

const SEND_BATCH: RulesOf<SendBatchOptions> = {
  ...CALL_RULES,
  ids: oneOf(true, false),
  failures: oneOf("throw", "return"),
  batchKey: isBatchKeyOption,
};

/** The collaborators of `Producer`. */
export interface ProducerDeps extends SenderDeps {
  readonly batch: BatcherConfig;
  /** Undefined if tracing is off. */
  readonly tracing: Tracing | undefined;
}

/** Sends to one queue, or publishes to one topic. */
export class Producer {
  readonly #name: string;
  /** The name of the public method, for error messages. */
  readonly #verb: "send" | "publish";
  readonly #sender: Sender;
  readonly #rpc: SenderDeps["rpc"];
  readonly #tracing: Tracing | undefined;
  /** Resolves when the messages that an asynchronous schema is validating have reached the sender, if there are any. */
  #validating: Promise<void> | undefined;

  constructor(name: string, deps: ProducerDeps) {
    this.#name = name;
    this.#verb = deps.kind === "topic" ? "publish" : "send";
    this.#sender = new Sender(name, deps, deps.batch);
    retainOwner(this, this.#sender);
    this.#rpc = deps.rpc;
    this.#tracing = deps.tracing;
  }

  send(message: NewMessage, options: CallOptions | undefined): Promise<Sent> {
    if (options === undefined) return this.#send(message, {});
    try {
      rejectMessageOptions(options);
      if (isRecord(options)) {
        const advice = "delayMs in the message, such as { data: …, delayMs: 5000 }";
        rejectMisplacedOptions(options, ["delay"], advice);
      }
      return this.#send(message, checkOptions(this.#verb, options, CALL_RULES));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Validates and sends a message. Publishes keep their order, but a send waits for no other validation. */
  async sendTyped(
    schema: DataSchema,
    message: NewMessage,
    options: CallOptions | undefined,
  ): Promise<Sent> {
    const previous = this.#validating;
    const awaited = this.#verb === "publish" ? previous : undefined;
    const serialised = serialiseMessage(this.#name, schema, message);
    if (serialised instanceof Promise) serialised.catch(noop);
    else if (awaited === undefined) return this.send(serialised, options);
    // The object keeps the next message from waiting for the response to this one.
    const started = Promise.resolve(awaited).then(async () => ({
      sent: this.send(await serialised, options),
    }));
    const end = (): void => {
      if (this.#validating === validating) this.#validating = undefined;
    };
    const validating = started
      .then(
        () => previous,
        () => previous,
      )
      .then(end);
    this.#validating = validating;
    return (await started).sent;
  }

  async sendBatch(
    messages: Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>,
    given: SendBatchOptions,
  ): Promise<SendBatchResult> {
    rejectMessageOptions(given);
    const options = checkOptions(`${this.#verb}Batch`, given, SEND_BATCH);
    checkMessageCollection(messages, this.#verb);
    if (this.#tracing === undefined) return this.#sender.sendMany(messages, options);
    return this.#tracing.sendMany(this.#name, messages, (traced) =>
      this.#sender.sendMany(traced, options),
    );
  }

  /** Flushes, and resolves when no single message is being validated, waiting or in flight. */
  async idle(): Promise<void> {
    const validating = this.#validating;
    if (validating !== undefined) {
      // A validator that never settles must not keep the client from closing.
      const { timers, timeoutMs } = this.#rpc;
      await withDeadline<void>(
        timers,
        { timeoutMs },
        (resolve) => void validating.then(resolve),
      ).catch(noop);
    }
    await this.#sender.idle();
  }

  #send(message: NewMessage, options: CallOptions): Promise<Sent> {
    if (this.#tracing === undefined) return this.#sender.send(message, options);
    return this.#tracing.send(this.#name, message, (traced) => this.#sender.send(traced, options));
  }
}
