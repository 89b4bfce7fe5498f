/** Classifies failed API calls by how the page should react, and gives each a message for the user. */
import { Code, ConnectError } from "@connectrpc/connect";
import { ErrorDetailSchema, KQueueyError } from "@kqueuey/contract";
import { sentence } from "../text/format.ts";

/** The category of a failed call. */
export type ProblemKind =
  /** The node that serves this page does not respond. */
  | "unreachable"
  /** The error is temporary: there is no leader, or the node is overloaded. */
  | "retry"
  /** The node requires an access key, or rejected the current one. */
  | "sign-in"
  /** The access key lacks the required right. */
  | "denied"
  /** The queue does not exist. */
  | "no-queue"
  /** The topic does not exist. */
  | "no-topic"
  /** The node's version does not support the call. */
  | "unsupported"
  /** A change may or may not have taken effect. */
  | "unknown-outcome"
  | "rejected";

/** A failed call, ready for display. */
export interface Problem {
  readonly kind: ProblemKind;
  readonly message: string;
}

const UNKNOWN_OUTCOME = "The outcome is unknown";

/** The error of a change that may have taken effect nevertheless. */
export class UnknownOutcomeError extends Error {
  readonly advice: string;

  /** `action` names the change, because its notice may outlast the page on which the user has made it. */
  constructor(cause: unknown, action = "the action") {
    const advice = `No confirmation arrived, so ${action} may or may not have taken effect. Check before you repeat it.`;
    super(`${UNKNOWN_OUTCOME}. ${advice}`, { cause });
    this.advice = advice;
  }
}

/** Classifies the error of a call. */
export function problemOf(error: unknown): Problem {
  if (error instanceof UnknownOutcomeError)
    return { kind: "unknown-outcome", message: error.message };
  const detail = detailOf(error);
  if (detail !== undefined) {
    return { kind: kindOf(detail.code, detail.retryable), message: sentence(detail.message) };
  }
  // Any other error comes from the browser, when the node or a proxy in front of it is unreachable.
  return (
    PROBLEM_BY_RPC_CODE.get(ConnectError.from(error).code) ?? {
      kind: "unreachable",
      message: "This node is unreachable.",
    }
  );
}

/** Whether the cluster has refused a call because of its own arguments, so that similar calls may still succeed. */
export function isInvalidArgument(error: unknown): boolean {
  return ConnectError.from(error).code === Code.InvalidArgument;
}

/** The error codes after which the call may or may not have taken effect. */
const UNKNOWN_OUTCOME_CODES: ReadonlySet<string> = new Set([
  "OUTCOME_UNKNOWN",
  "DEADLINE_EXCEEDED",
  "INTERNAL",
]);

/** Whether a change may have taken effect although its call failed with `error`. */
export function mayHaveTakenEffect(error: unknown): boolean {
  const detail = detailOf(error);
  if (detail !== undefined) return UNKNOWN_OUTCOME_CODES.has(detail.code);
  const { kind } = problemOf(error);
  return kind === "unreachable" || kind === "retry";
}

/** The content of an error toast. */
export interface ErrorToast {
  readonly title: string;
  readonly description: string;
  readonly type: "rejected";
  /** If it is 0, the toast stays until the user closes it. */
  readonly timeout?: 0;
}

/**
 * Builds the toast for a failed operation. The toast has `rejectedTitle` only if the operation certainly had no effect.
 * Otherwise the user still has to check the outcome, so the toast stays.
 */
export function errorToastOf(error: unknown, rejectedTitle: string): ErrorToast {
  return error instanceof UnknownOutcomeError
    ? { ...errorToast(UNKNOWN_OUTCOME, error.advice), timeout: 0 }
    : errorToast(rejectedTitle, problemOf(error).message);
}

/** Builds an error toast. */
export function errorToast(title: string, description: string): ErrorToast {
  return { title, description, type: "rejected" };
}

/** Errors without a KQueuey error detail, which come from the HTTP layer or from the RPC library. */
const PROBLEM_BY_RPC_CODE: ReadonlyMap<Code, Problem> = new Map([
  [Code.Unauthenticated, { kind: "sign-in", message: "This node requires an access key." }],
  [Code.PermissionDenied, { kind: "denied", message: "Your access key does not allow this." }],
  [
    Code.Unimplemented,
    { kind: "unsupported", message: "This node's version does not support this call." },
  ],
  [
    Code.InvalidArgument,
    { kind: "rejected", message: "The node rejected the request as invalid." },
  ],
  [Code.DeadlineExceeded, { kind: "retry", message: "The request timed out." }],
]);

/** Returns the error that the cluster or the admin client has reported, if any. */
function detailOf(
  error: unknown,
): { code: string; message: string; retryable: boolean } | undefined {
  return KQueueyError.is(error)
    ? error
    : ConnectError.from(error).findDetails(ErrorDetailSchema)[0];
}

function kindOf(code: string, retryable: boolean): ProblemKind {
  switch (code) {
    case "QUEUE_NOT_FOUND":
      return "no-queue";
    case "TOPIC_NOT_FOUND":
      return "no-topic";
    case "UNAUTHENTICATED":
      return "sign-in";
    case "ACCESS_DENIED":
      return "denied";
    case "UNSUPPORTED":
      return "unsupported";
    default:
      return retryable ? "retry" : "rejected";
  }
}
