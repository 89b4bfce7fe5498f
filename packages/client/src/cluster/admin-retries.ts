/**
 * Retries administration calls until their timeout, so that they outlast an election or a restart. Administration calls
 * have no request ids. After a lost response, a call is therefore repeated only if a repetition is harmless.
 */
import { hasReason, KQueueyError } from "@kqueuey/contract";
import type { CallOptions } from "../api/call-options.ts";
import { isFailedTransfer } from "./admin-attempt.ts";
import type { ClusterHttp, Contact } from "./cluster-http.ts";
import { pause, withTimeout } from "./deadline.ts";

const RETRY_DELAY_MS = 200;
/** How long a call waits for the cluster before `onWaiting` is called. */
const WAITING_MS = 1_000;
const TIMEOUT_MS_MAX = 2 ** 31 - 1;
const UNKNOWN_CODES: ReadonlySet<string> = new Set(["OUTCOME_UNKNOWN", "DEADLINE_EXCEEDED"]);
const REJECTED_CODES: ReadonlySet<string> = new Set(["UNAVAILABLE", "THROTTLED"]);

/** What a call does: nothing, a change that can be repeated, or a change that must be made at most once. */
export type Effect = "none" | "repeatable" | "once";

/** Makes one attempt. `isRepeated` is true if an earlier attempt may have taken effect. */
export type Attempt<T> = (contact: Contact, signal: AbortSignal, isRepeated: boolean) => Promise<T>;

/** The settings of `AdminRetries`. */
export interface RetryOptions {
  /** The default timeout of a call. */
  readonly timeoutMs: number;
  readonly onWaiting?: ((why: KQueueyError) => void) | undefined;
}

interface Progress {
  mayHaveHappened: boolean;
  /** Whether the cluster has reported that it carries out the change in the background. */
  isPending: boolean;
  /** Why the most recent attempt failed, unless the timeout ended it. */
  lastError: KQueueyError | undefined;
}

/** Runs calls against the address that worked last, and looks for another one after a failure. */
export class AdminRetries {
  readonly #http: ClusterHttp;
  readonly #options: RetryOptions;
  #contact: Contact | undefined;

  constructor(http: ClusterHttp, options: RetryOptions) {
    this.#http = http;
    this.#options = options;
  }

  /** Makes the next call fetch the cluster's status again. */
  refresh(): void {
    this.#contact = undefined;
  }

  /** Repeats `attempt` until it succeeds, fails permanently or runs out of time. Rejects with a `KQueueyError`. */
  async run<T>(effect: Effect, options: CallOptions, attempt: Attempt<T>): Promise<T> {
    const { signal, timeoutMs = this.#options.timeoutMs } = options;
    if (!(timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX)) {
      const text = `timeoutMs is ${timeoutMs}; it must be above 0 and at most ${TIMEOUT_MS_MAX}`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const progress: Progress = { mayHaveHappened: false, isPending: false, lastError: undefined };
    const waiting = setTimeout(() => {
      if (progress.lastError !== undefined) this.#options.onWaiting?.(progress.lastError);
    }, WAITING_MS);
    try {
      return await withTimeout(signal, timeoutMs, (ended) =>
        this.#retry({ effect, attempt, progress }, ended),
      );
    } catch (error) {
      if (signal?.aborted !== true) throw error;
      const details = { mayHaveHappened: progress.mayHaveHappened };
      const text = "the call was cancelled by its abort signal";
      throw new KQueueyError("CANCELLED", text, { details, cause: signal.reason });
    } finally {
      clearTimeout(waiting);
    }
  }

  async #retry<T>(
    call: { readonly effect: Effect; readonly attempt: Attempt<T>; readonly progress: Progress },
    signal: AbortSignal,
  ): Promise<T> {
    const { effect, attempt, progress } = call;
    let contact: Contact | undefined;
    for (;;) {
      try {
        contact = this.#contact ?? (await this.#http.locate(signal, contact?.address));
        this.#contact = contact;
        return await attempt(contact, signal, progress.mayHaveHappened);
      } catch (thrown) {
        const error = KQueueyError.from(thrown);
        const isUnknown = UNKNOWN_CODES.has(error.code);
        if (!isUnknown && !REJECTED_CODES.has(error.code)) throw error;
        this.#contact = undefined;
        // A TLS failure before any contact is a configuration error. Later, a certificate may be being replaced.
        const isMisconfigured = contact === undefined && error.details["tls"] === true;
        if (isMisconfigured || isFailedTransfer(error)) throw error;
        // A node stops when its removal completes, so a caller that reaches only that node never learns the result.
        const isPending = hasReason(error, "removal-pending");
        const hasLostTrack = progress.isPending && !isPending && !signal.aborted;
        progress.isPending ||= isPending;
        progress.mayHaveHappened ||= (isUnknown && effect !== "none") || hasLostTrack;
        if (isUnknown && effect === "once") throw outcomeUnknown(error);
        if (!signal.aborted) progress.lastError = error;
        await pause(RETRY_DELAY_MS, signal);
        if (signal.aborted) throw timedOut(error, progress);
      }
    }
  }
}

/** Reports why the attempts failed, which is more useful than a bare timeout, and whether one may have succeeded. */
function timedOut(error: KQueueyError, { lastError, mayHaveHappened }: Progress): KQueueyError {
  if (lastError !== undefined && mayHaveHappened) return outcomeUnknown(lastError);
  if (lastError !== undefined) {
    const { code, message, details } = lastError;
    return REJECTED_CODES.has(code)
      ? lastError
      : new KQueueyError("UNAVAILABLE", message, { details });
  }
  if (!UNKNOWN_CODES.has(error.code)) return error;
  return new KQueueyError("DEADLINE_EXCEEDED", error.message, { details: { mayHaveHappened } });
}

function outcomeUnknown(cause: KQueueyError): KQueueyError {
  const details = { mayHaveHappened: true };
  return new KQueueyError("OUTCOME_UNKNOWN", cause.message, { details, cause });
}
