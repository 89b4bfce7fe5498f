/** A message whose handler runs, and what the handler is told. */
import { KQueueyError } from "@kqueuey/contract";
import { isRecord } from "./arguments.ts";
import type { Leased } from "./lease-batch.ts";
import type { LeaseKeeper } from "./leases.ts";
import type { DeliveredMessage } from "./message.ts";
import type { HandlerContext } from "./types.ts";

/** Whether work that failed with `error` was ended on purpose: by `reason`, which some pass on, or by an abort at all. */
export function isAbort(error: unknown, reason: unknown): boolean {
  if (error === reason && reason !== undefined) return true;
  if (KQueueyError.is(error)) return error.code === "CANCELLED";
  return isRecord(error) && error["name"] === "AbortError";
}

/** One message in the hands of a handler. The signal is made when first asked for: most handlers never do. */
export class Running implements HandlerContext {
  readonly message: DeliveredMessage;
  /** Monotonic ms; 0 where nobody asks for it. */
  readonly begunMs: number;
  readonly #keeper: LeaseKeeper;
  cancelTimeout: (() => void) | undefined;
  /** Why the message is not the handler's any more. */
  lost: KQueueyError | undefined;
  #controller: AbortController | undefined;

  constructor(message: DeliveredMessage, keeper: LeaseKeeper, begunMs = 0) {
    this.message = message;
    this.begunMs = begunMs;
    this.#keeper = keeper;
  }

  get signal(): AbortSignal {
    // A handler that computes without a pause learns in no other way that its lease is lost.
    this.#keeper.look(this.message);
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.lost !== undefined) this.#controller.abort(this.lost);
    }
    return this.#controller.signal;
  }

  abort(reason: KQueueyError): void {
    if (this.lost !== undefined) return;
    this.lost = reason;
    this.#controller?.abort(reason);
  }
}

/**
 * The handlers that run, each found by its message's `runsAt`. Not in a `Map`: with so much coming and going that makes
 * table after table, and one that has grown old keeps all later ones, and their messages, from young collections.
 */
export class RunningHandlers {
  readonly #all: Running[] = [];

  get size(): number {
    return this.#all.length;
  }

  /** In no order; valid until the next change. */
  get all(): readonly Running[] {
    return this.#all;
  }

  of(message: Leased): Running | undefined {
    const running = this.#all[message.runsAt];
    return running?.message === message ? running : undefined;
  }

  add(running: Running): void {
    running.message.runsAt = this.#all.length;
    this.#all.push(running);
  }

  delete({ message }: Running): void {
    if (this.of(message) === undefined) return;
    const last = this.#all.pop();
    if (last === undefined || last.message === message) return;
    last.message.runsAt = message.runsAt;
    this.#all[message.runsAt] = last;
  }

  clear(): void {
    this.#all.length = 0;
  }
}
