/**
 * Typed calls in both directions between a node and an edge, for everything except the engine requests of message
 * calls. Values are encoded by V8's structured clone, so they must be plain data. A call ends when it is answered, when
 * its signal aborts or when the pipe closes.
 */
import { deserialize, serialize } from "node:v8";
import type { ByteReader } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { CallAborter, type CallSignal } from "../broker/call-signal.ts";
import { type Channel, MESSAGE } from "./channel.ts";

/** The calls that one side serves: for each name, the types of the input and of the result. */
type Calls<C> = { readonly [K in keyof C]: readonly [input: unknown, result: unknown] };

/** The implementation of the calls `C`. */
export type Handlers<C extends Calls<C>> = {
  readonly [K in keyof C]: (input: C[K][0], signal: CallSignal) => C[K][1] | Promise<C[K][1]>;
};

/** A `KQueueyError` as plain data. */
export type PlainError = Pick<KQueueyError, "code" | "message" | "details"> & {
  /** The stack of an internal error, for the log output. */
  readonly stack?: string | undefined;
};

/** A call with the id 0 is a notification, which gets no response. */
type Envelope<C extends Calls<C>, K extends keyof C = keyof C> =
  | { readonly kind: "call"; readonly id: number; readonly name: K; readonly input: C[K][0] }
  | { readonly kind: "cancel"; readonly id: number }
  | { readonly kind: "result"; readonly id: number; readonly result: unknown }
  | { readonly kind: "error"; readonly id: number; readonly error: PlainError };

interface Pending {
  resolve(result: unknown): void;
  reject(error: KQueueyError): void;
}

/** The limit on one side's calls in flight. */
const CALLS_MAX = 100_000;

/** Serves the calls `Local` and makes the calls `Remote`. */
export class Rpc<Local extends Calls<Local>, Remote extends Calls<Remote>> {
  readonly #channel: Channel;
  readonly #handlers: Handlers<Local>;
  readonly #beforeResponse: () => void;
  readonly #pending = new Map<number, Pending>();
  readonly #serving = new Map<number, CallAborter>();
  #lastId = 0;
  #isClosed = false;

  /** Messages that `beforeResponse` sends reach the other side before the response does. */
  constructor(
    channel: Channel,
    handlers: Handlers<Local>,
    beforeResponse: () => void = () => undefined,
  ) {
    this.#channel = channel;
    this.#handlers = handlers;
    this.#beforeResponse = beforeResponse;
  }

  /** Makes a call. Rejects with the handler's error, with CANCELLED, or with UNAVAILABLE if the pipe closes. */
  call<K extends keyof Remote>(
    name: K,
    input: Remote[K][0],
    signal?: CallSignal,
  ): Promise<Remote[K][1]> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw closedError();
      if (signal?.aborted === true) throw cancelledError();
      if (this.#pending.size >= CALLS_MAX) {
        throw new KQueueyError(
          "THROTTLED",
          "this node has too many calls in flight: retry shortly",
        );
      }
      this.#lastId += 1;
      const id = this.#lastId;
      this.#send({ kind: "call", id, name, input });
      const onAbort = (): void => {
        this.#pending.delete(id);
        this.#send({ kind: "cancel", id });
        reject(cancelledError());
      };
      signal?.addEventListener("abort", onAbort);
      const finishing =
        <T>(settle: (value: T) => void) =>
        (value: T): void => {
          this.#pending.delete(id);
          signal?.removeEventListener("abort", onAbort);
          settle(value);
        };
      this.#pending.set(id, { resolve: finishing(resolve), reject: finishing(reject) });
    });
  }

  /** Makes a call whose result and error are dropped. */
  notify<K extends keyof Remote>(name: K, input: Remote[K][0]): void {
    this.#send({ kind: "call", id: 0, name, input });
  }

  /** Handles a control message. A handler starts before the next message is read. */
  onMessage(payload: ByteReader): void {
    const envelope: Envelope<Local> = deserialize(payload.raw(payload.remaining));
    switch (envelope.kind) {
      case "call":
        void this.#serve(envelope.id, envelope.name, envelope.input);
        return;
      case "cancel":
        this.#serving.get(envelope.id)?.abort();
        return;
      case "result":
        this.#pending.get(envelope.id)?.resolve(envelope.result);
        return;
      case "error":
        this.#pending.get(envelope.id)?.reject(fromPlainError(envelope.error));
        return;
    }
  }

  /** Fails the calls in flight and aborts those being served, after the pipe has closed. */
  onClose(): void {
    this.#isClosed = true;
    for (const pending of this.#pending.values()) pending.reject(closedError());
    for (const aborter of this.#serving.values()) aborter.abort();
  }

  async #serve<K extends keyof Local>(id: number, name: K, input: Local[K][0]): Promise<void> {
    const aborter = new CallAborter();
    if (id !== 0) this.#serving.set(id, aborter);
    try {
      const result = await this.#handlers[name](input, aborter);
      this.#respond({ kind: "result", id, result });
    } catch (error) {
      this.#respond({ kind: "error", id, error: toPlainError(error) });
    } finally {
      this.#serving.delete(id);
    }
  }

  #respond(envelope: Envelope<Remote>): void {
    if (envelope.id === 0) return;
    this.#beforeResponse();
    this.#send(envelope);
  }

  #send(envelope: Envelope<Remote>): void {
    const bytes = serialize(envelope);
    this.#channel.begin(MESSAGE.control).raw(bytes);
    this.#channel.end();
  }
}

/** Converts any error into data that can cross the pipe. */
export function toPlainError(error: unknown): PlainError {
  const { code, message, details } = KQueueyError.from(error);
  const stack = code === "INTERNAL" && error instanceof Error ? error.stack : undefined;
  return { code, message, details, stack };
}

/** The inverse of `toPlainError`. */
export function fromPlainError({ code, message, details, stack }: PlainError): KQueueyError {
  const error = new KQueueyError(code, message, { details });
  if (stack !== undefined) error.stack = stack;
  return error;
}

function closedError(): KQueueyError {
  return new KQueueyError("UNAVAILABLE", "the pipe between the node and its edge process closed");
}

function cancelledError(): KQueueyError {
  return new KQueueyError("CANCELLED", "the caller cancelled the call");
}
