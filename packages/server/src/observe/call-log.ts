/**
 * Logs individual calls with their request id. The node that received the request logs `call`, and the leader that it
 * was forwarded to logs `call.served`. Server-side failures and slow calls are logged; at the `debug` level every call
 * is. A failing cluster can fail thousands of calls per second, so the lines are rate-limited, and calls beyond the
 * limit are only counted.
 */
import { isErrorCode } from "@kqueuey/contract";
import type { ServedCall } from "@kqueuey/replica";
import type { CallContext } from "../broker/call-context.ts";
import { isServerFault } from "../broker/call-id.ts";
import type { Operation } from "../broker/operations.ts";
import type { LogFields, Logger } from "./log.ts";
import { RecentRefusals } from "./recent-refusals.ts";

/** A call that takes this long is logged. Long polls are exempt, because they wait by design. */
const SLOW_MS = 1_000;
const LONG_POLLS: ReadonlySet<ServedCall["requestKind"]> = new Set([
  "receive",
  "watch",
  "result",
  "results",
]);
/** The maximum number of lines per window. Further calls are only counted. */
const LINES_MAX = 20;
const WINDOW_MS = 10_000;

/** Options of `CallLog`. */
export interface CallLogOptions {
  readonly logger: Logger;
  readonly monotonicMs: () => number;
  /** Logs every call. */
  readonly all: boolean;
}

/** The part of a call's context that is logged. */
interface LoggedCaller extends Pick<CallContext, "principal" | "from"> {
  readonly signal: Partial<CallContext["signal"]>;
}

/** A completed broker call. */
export interface CompletedCall {
  readonly operation: string;
  /** What the argument after the context names. Defaults to a queue. */
  readonly on?: Operation["on"];
  /** The arguments of the broker call. */
  readonly args: readonly [LoggedCaller, ...unknown[]];
  readonly tookMs: number;
  /** The error code, if the call failed. */
  readonly code?: string;
}

/** Decides which calls to log and applies the rate limit. */
export class CallLog {
  /** Includes the calls that were not logged. */
  readonly refusals: RecentRefusals;
  readonly #options: CallLogOptions;
  #windowEndsMs = 0;
  #lines = 0;
  #suppressed = 0;
  /** Reports the suppressed count at the end of the window, even if no further call fails. */
  #reportTimer: NodeJS.Timeout | undefined;

  constructor(options: CallLogOptions) {
    this.#options = options;
    this.refusals = new RecentRefusals(options.monotonicMs);
  }

  /** Returns whether a successful call would be logged. It runs for every call, so it must be cheap. */
  shouldLog(operation: string, tookMs: number): boolean {
    return this.#options.all || isSlowCall(operation, tookMs);
  }

  completed({ operation, on = "queue", args, tookMs, code }: CompletedCall): void {
    const [{ signal, principal, from }, name] = args;
    const isSlow = code === undefined && isSlowCall(operation, tookMs);
    const isProblem = isSlow || hasFailed(code);
    if (!isProblem && !this.#options.all) return;
    this.#write("call", isProblem, {
      requestId: signal.callId,
      operation,
      ...(typeof name === "string" && { [on]: name }),
      who: principal,
      from,
      tookMs: Math.round(tookMs),
      answer: code ?? "done",
    });
  }

  /** Logs a call that another node forwarded to this node's engine. */
  served({ callId: requestId, from: node, requestKind, durationMs, result }: ServedCall): void {
    const isSlow = durationMs >= SLOW_MS && !LONG_POLLS.has(requestKind);
    const isProblem = isSlow || hasFailed(result) || result === "not-leader";
    if (!isProblem && !this.#options.all) return;
    // Operators filter on these field names and values, so they do not follow the engine's internal names.
    this.#write("call.served", isProblem, {
      requestId,
      fromNode: node,
      asked: requestKind === "inspect" ? "look" : requestKind,
      tookMs: Math.round(durationMs),
      answer: result === "inspected" ? "looked" : result,
    });
  }

  #write(event: string, isProblem: boolean, fields: LogFields): void {
    const { all, logger, monotonicMs } = this.#options;
    if (!isProblem || all) {
      logger[isProblem ? "warn" : "debug"](event, fields);
      return;
    }
    const nowMs = monotonicMs();
    if (nowMs >= this.#windowEndsMs) {
      this.#reportSuppressed();
      this.#windowEndsMs = nowMs + WINDOW_MS;
      this.#lines = 0;
    }
    this.#lines += 1;
    if (this.#lines <= LINES_MAX) {
      logger.warn(event, fields);
      return;
    }
    this.#suppressed += 1;
    this.#reportTimer ??= setTimeout(
      () => this.#reportSuppressed(),
      this.#windowEndsMs - nowMs,
    ).unref();
  }

  #reportSuppressed(): void {
    clearTimeout(this.#reportTimer);
    this.#reportTimer = undefined;
    if (this.#suppressed > 0)
      this.#options.logger.warn("call.suppressed", { calls: this.#suppressed });
    this.#suppressed = 0;
  }
}

/** Returns whether a successful call took long enough to be logged. */
export function isSlowCall(operation: string, tookMs: number): boolean {
  return tookMs >= SLOW_MS && operation !== "receive" && operation !== "get_result";
}

function hasFailed(code: string | undefined): boolean {
  return code !== undefined && isErrorCode(code) && isServerFault(code);
}
