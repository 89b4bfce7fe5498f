/**
 * Lines about calls, each with the request id that the caller knows: `call` at the node that was asked, `call.served` at
 * the leader that it was passed to. Written for calls that failed by no fault of their callers and for slow ones, and
 * for all while the log's level is `debug`. A cluster in trouble fails thousands a second: some are lines, the others
 * are counted.
 */
import { isErrorCode } from "@kqueuey/contract";
import type { ServedCall } from "@kqueuey/replica";
import type { CallContext } from "../broker/call-context.ts";
import { isServerFault } from "../broker/call-id.ts";
import type { LogFields, Logger } from "./log.ts";

/** A call that takes so long is told. Receives wait for messages, which is no trouble. */
const SLOW_MS = 1_000;
/** So many lines in so long; further ones are counted. */
const LINES_MAX = 20;
const WINDOW_MS = 10_000;

export interface CallLogOptions {
  readonly logger: Logger;
  readonly monotonicMs: () => number;
  /** Every call is told. */
  readonly all: boolean;
}

/** A call of the broker that is over. */
export interface AnsweredCall {
  readonly operation: string;
  /** What the broker was asked with. */
  readonly asked: readonly [CallContext, ...unknown[]];
  readonly tookMs: number;
  /** The code of its error. */
  readonly code?: string;
}

export class CallLog {
  readonly #options: CallLogOptions;
  #windowEndsMs = 0;
  #lines = 0;
  #untold = 0;
  /** Tells of them though no further call may fail. */
  #telling: NodeJS.Timeout | undefined;

  constructor(options: CallLogOptions) {
    this.#options = options;
  }

  /** Whether `answered` would write a line of a call without error: asked for each one, so it is quick. */
  tells(operation: string, tookMs: number): boolean {
    return this.#options.all || (tookMs >= SLOW_MS && operation !== "receive");
  }

  answered({ operation, asked, tookMs, code }: AnsweredCall): void {
    const [{ signal, principal, from }, queue] = asked;
    const isSlow = code === undefined && tookMs >= SLOW_MS && operation !== "receive";
    const isTrouble = isSlow || hasFailed(code);
    if (!isTrouble && !this.#options.all) return;
    this.#write("call", isTrouble, {
      requestId: signal.callId,
      operation,
      ...(typeof queue === "string" && { queue }),
      who: principal,
      from,
      tookMs: Math.round(tookMs),
      answer: code ?? "done",
    });
  }

  /** The engine carried out, or refused, what another node passed on. */
  served({ callId: requestId, from: node, asked, tookMs, answer }: ServedCall): void {
    const isSlow = tookMs >= SLOW_MS && asked !== "receive";
    const isTrouble = isSlow || hasFailed(answer) || answer === "not-leader";
    if (!isTrouble && !this.#options.all) return;
    const fields = { requestId, fromNode: node, asked, tookMs: Math.round(tookMs), answer };
    this.#write("call.served", isTrouble, fields);
  }

  #write(event: string, isTrouble: boolean, fields: LogFields): void {
    const { all, logger, monotonicMs } = this.#options;
    if (!isTrouble || all) {
      logger[isTrouble ? "warn" : "debug"](event, fields);
      return;
    }
    const nowMs = monotonicMs();
    if (nowMs >= this.#windowEndsMs) {
      this.#tellUntold();
      this.#windowEndsMs = nowMs + WINDOW_MS;
      this.#lines = 0;
    }
    this.#lines += 1;
    if (this.#lines <= LINES_MAX) {
      logger.warn(event, fields);
      return;
    }
    this.#untold += 1;
    this.#telling ??= setTimeout(() => this.#tellUntold(), this.#windowEndsMs - nowMs).unref();
  }

  #tellUntold(): void {
    clearTimeout(this.#telling);
    this.#telling = undefined;
    if (this.#untold > 0) this.#options.logger.warn("call.untold", { calls: this.#untold });
    this.#untold = 0;
  }
}

function hasFailed(code: string | undefined): boolean {
  return code !== undefined && isErrorCode(code) && isServerFault(code);
}
