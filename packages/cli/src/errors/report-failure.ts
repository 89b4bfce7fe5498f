/** Reports a failed command as text or JSON, and chooses its exit code. */
import { KQueueyError } from "@kqueuey/contract";
import { type Command, CommanderError } from "commander";
import { UsageError } from "../args/usage-error.ts";
import { usageMessageOf } from "../args/usage-message.ts";
import type { CliContext } from "../environment.ts";
import { errorToJson, renderJson } from "../render/json.ts";
import { CommandExit, EXIT_CODE, exitCodeOf } from "./exit-code.ts";
import { withFlagNames } from "./field-to-flag.ts";
import { renderError } from "./render-error.ts";
import { nameHintFor } from "./similar-name.ts";

/** The parsed invocation that failed. */
export interface Invocation {
  readonly program: Command;
  /** The words that name the invoked command. Empty for the program itself. */
  readonly path: readonly string[];
  /** Whether `--json` was given. */
  readonly json: boolean;
}

/** The codes that Commander throws after it has printed the help or the version itself. */
const PRINTED: ReadonlySet<string> = new Set([
  "commander.help",
  "commander.helpDisplayed",
  "commander.version",
]);

/** Prints the error, unless it was already printed, and returns the exit code. */
export function reportFailure(context: CliContext, error: unknown, invocation: Invocation): number {
  if (error instanceof CommandExit) return error.exitCode;
  if (error instanceof CommanderError && PRINTED.has(error.code)) {
    return error.exitCode === 0 ? EXIT_CODE.done : EXIT_CODE.usage;
  }
  const command = invocation.path.reduce(
    (at, name) => at.commands.find((each) => each.name() === name) ?? at,
    invocation.program,
  );
  // For `serve`, a system error is not a usage error: the node's files are not arguments, and a restart may succeed.
  const isFileError = isSystemError(error) && invocation.path[0] !== "serve";
  if (error instanceof CommanderError || error instanceof UsageError || isFileError) {
    const isOwn = !(error instanceof CommanderError);
    const text = isOwn ? error.message : usageMessageOf(error, invocation.program, command);
    const help = isOwn ? "" : `  See ${["kqueuey", ...invocation.path, "--help"].join(" ")}\n`;
    const [what = text] = text.split("\n");
    const json = errorToJson(new KQueueyError("INVALID_ARGUMENT", what));
    context.err(invocation.json ? renderJson(json) : `kqueuey: ${text}\n${help}`);
    return EXIT_CODE.usage;
  }
  const known = KQueueyError.from(error);
  const { signal } = context;
  // Code that watches the abort signal directly throws its reason, which is the name of the POSIX signal.
  const isInterrupted = known.code === "CANCELLED" || error === signal.reason;
  if (signal.aborted && isInterrupted) return EXIT_CODE.interrupted;
  const { code, message, details } = known;
  // Configuration errors keep their key names, because the setting may come from a file.
  const text = code === "CONFIG_INVALID" ? message : withFlagNames(message, command);
  const hint = nameHintFor(known, command);
  const reported = new KQueueyError(code, hint?.message ?? text, { details });
  context.err(
    invocation.json ? renderJson(errorToJson(reported)) : renderError(reported, hint?.nextStep),
  );
  return exitCodeOf(code);
}

/** Whether this is an error from a system call, such as a missing file or a full disk. Its message names the file. */
function isSystemError(error: unknown): error is Error {
  if (!(error instanceof Error) || KQueueyError.is(error)) return false;
  return "syscall" in error && "errno" in error;
}
