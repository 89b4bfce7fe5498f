/** The exit codes. Scripts depend on them, so they are stable, and `kqueuey --help` lists them. */
import type { ErrorCode } from "@kqueuey/contract";
import { ERRORS } from "@kqueuey/contract";

/** The exit codes by name. */
export const EXIT_CODE: {
  readonly done: 0;
  readonly fault: 1;
  readonly usage: 2;
  readonly notFound: 3;
  readonly unavailable: 4;
  readonly refused: 5;
  readonly empty: 6;
  readonly interrupted: 130;
} = {
  done: 0,
  fault: 1,
  usage: 2,
  notFound: 3,
  unavailable: 4,
  refused: 5,
  empty: 6,
  interrupted: 130,
};

/** One of the values of `EXIT_CODE`. */
export type ExitCode = (typeof EXIT_CODE)[keyof typeof EXIT_CODE];

/** The meaning of each exit code, for the help and the manual. */
export const EXIT_CODES: readonly (readonly [code: ExitCode, means: string])[] = [
  [EXIT_CODE.done, "success"],
  [EXIT_CODE.fault, "internal error"],
  [EXIT_CODE.usage, "invalid arguments, configuration or values"],
  [EXIT_CODE.notFound, "the queue, schedule, topic or subscription does not exist"],
  [
    EXIT_CODE.unavailable,
    "the cluster is unavailable (no leader, overloaded or timed out); a retry may succeed",
  ],
  [EXIT_CODE.refused, "the request was rejected, or some messages or receipts of a batch failed"],
  [
    EXIT_CODE.empty,
    "no message was received (only with `receive --fail-if-empty`), or a result is not ready",
  ],
  [EXIT_CODE.interrupted, "interrupted, or a confirmation prompt was declined"],
];

/** The exit code section of the help. */
export const EXIT_CODE_HELP: string = [
  "Exit codes:",
  ...EXIT_CODES.map(([code, means]) => `  ${String(code).padEnd(3)}  ${means}`),
].join("\n");

/** Maps an error code to its exit code. */
export function exitCodeOf(code: ErrorCode): ExitCode {
  const spec = ERRORS[code];
  if (spec.retryable) return EXIT_CODE.unavailable;
  switch (spec.rpc) {
    case "invalid_argument":
      return EXIT_CODE.usage;
    case "not_found":
      return EXIT_CODE.notFound;
    case "canceled":
      return EXIT_CODE.interrupted;
    case "internal":
      return EXIT_CODE.fault;
    case "unavailable":
    case "deadline_exceeded":
      return EXIT_CODE.unavailable;
    case "already_exists":
    case "failed_precondition":
    case "resource_exhausted":
    case "permission_denied":
    case "unauthenticated":
    case "unimplemented":
      return EXIT_CODE.refused;
  }
}

/** Thrown by a command that has already printed its outcome, to exit with the given code. */
export class CommandExit extends Error {
  override readonly name = "CommandExit";
  readonly exitCode: number;

  constructor(exitCode: number) {
    super(`exit code ${exitCode}`);
    this.exitCode = exitCode;
  }
}
