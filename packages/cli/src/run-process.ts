/** Connects the signals and standard streams of this process to `runCli`, and sets the exit code. */
import { setMaxListeners } from "node:events";
import { closeSync, fstatSync, openSync, readFileSync, writeSync } from "node:fs";
import { extname } from "node:path";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { isatty } from "node:tty";
import { fileURLToPath } from "node:url";
import { type DevCluster, findDevCluster } from "./dev/discovery.ts";
import type { CliContext, WorkerHooks } from "./environment.ts";
import { EXIT_CODE } from "./errors/exit-code.ts";
import { hasMissedSigterm, TERMINATED_EXIT_CODE } from "./process/early-signal.ts";
import { isInteractive } from "./process/interactive.ts";
import { takeLauncherVariables } from "./process/launcher.ts";
import { fileOutput, outputFlushed } from "./process/output.ts";
import { ParentWatch } from "./process/parent-watch.ts";
import { prepareServerCommand, runProgram } from "./root-command.ts";

/** Reloads the configuration files. Set only after the command has called `becomeService`, as `serve` and `dev` do. */
let reload: (() => void) | undefined;
/** Set only by `kqueuey work`. */
let worker: WorkerHooks | undefined;
/** Loaded for every command except `serve`. */
let client: typeof import("./process/client-library.ts") | undefined;

const stopping = new AbortController();
// Every call in flight listens to this signal, so many listeners are not a leak.
setMaxListeners(0, stopping.signal);

/** Signals within this time are one request. A launcher such as npm forwards the Ctrl-C that this process also gets. */
const REPEATED_SIGNAL_MS = 1_000;
/** How long a worker has to return its jobs after a second request to stop. */
const FORCED_STOP_MS = 3_000;

let firstSignalMs: number | undefined;

/** Requests a graceful stop. A second request, such as a second Ctrl-C, exits without waiting for running work. */
function stop(signal: NodeJS.Signals): void {
  const nowMs = performance.now();
  firstSignalMs ??= nowMs;
  stopping.abort(signal);
  if (nowMs - firstSignalMs < REPEATED_SIGNAL_MS) return;
  if (worker === undefined) process.exit(EXIT_CODE.interrupted);
  process.exitCode = EXIT_CODE.interrupted;
  setTimeout(() => process.exit(), FORCED_STOP_MS).unref();
  worker.forceStop();
}

function listenToSignals(): void {
  if (hasMissedSigterm()) process.exit(TERMINATED_EXIT_CODE);
  for (const name of ["SIGINT", "SIGTERM"] as const) process.on(name, () => stop(name));
  process.on("SIGHUP", () => {
    if (reload === undefined) stop("SIGHUP");
    // Closing the terminal of a service that is already stopping does not cut its shutdown short.
    else if (isTerminalLost()) stopping.abort("SIGHUP");
    else reload();
  });
  // Without listeners, SIGUSR1 makes Node open its debugger port and SIGUSR2 terminates the process.
  for (const name of ["SIGUSR1", "SIGUSR2"] as const) process.on(name, () => reload?.());
  // A node started by `kqueuey dev` stops when the launcher exits, even if the launcher was killed.
  if (process.connected) {
    process.on("disconnect", () => stopping.abort("the parent process exited"));
    // On Windows, the launcher sends the name of the signal in place of the signal.
    process.on("message", (message) => {
      if (message === "SIGTERM") stopping.abort(message);
    });
  }
}

/** By default, these signals would end or suspend a worker, and each expired lease would use an attempt of its job. */
function listenToWorkerSignals(hooks: WorkerHooks): void {
  process.on("SIGQUIT", () => stop("SIGQUIT"));
  process.on("SIGTSTP", () => hooks.suspendIgnored());
}

/** How often a long-running command that npm started checks whether npm is still running. */
const PARENT_CHECK_INTERVAL_MS = 1_000;

/** Stops this process when its npm parent exits. Children of `kqueuey dev` use the IPC channel instead. */
function stopWhenParentExits(): void {
  if (process.connected) return;
  const parentWatch = new ParentWatch(process.pid);
  const timer = setInterval(() => {
    if (!parentWatch.hasExited) return;
    clearInterval(timer);
    stopping.abort("the process that started this one exited");
  }, PARENT_CHECK_INTERVAL_MS);
  timer.unref();
}

const terminalFds = [0, 1, 2].filter((fd) => isatty(fd));

/** Node restores the settings of its terminals when it exits, and aborts if one of them has been hung up. */
function closeLostTerminals(): void {
  for (const fd of terminalFds) if (!isatty(fd)) closeSync(fd);
}

/** Whether the controlling terminal has closed. This distinguishes a hangup from a SIGHUP that means "reload". */
function isTerminalLost(): boolean {
  // Windows raises SIGHUP only when the console window closes.
  if (process.platform === "win32") return true;
  if (terminalFds.length === 0) return false;
  try {
    closeSync(openSync("/dev/tty", "r"));
    return false;
  } catch {
    return true;
  }
}

function openOutput(): Writable {
  const { stdout } = process;
  return isFile(1) ? fileOutput((bytes, from) => writeSync(1, bytes, from)) : stdout;
}

function isFile(fd: number): boolean {
  try {
    return fstatSync(fd).isFile();
  } catch {
    return false;
  }
}

/**
 * Exits when standard output fails, as when its reader closes the pipe (`kqueuey receive --follow | head`). The
 * long-running commands `serve` and `dev` keep running.
 */
function exitOnOutputError(output: Writable): void {
  output.on("error", (error: NodeJS.ErrnoException) => {
    if (reload !== undefined) return;
    if (error.code === "EPIPE") process.exit(EXIT_CODE.done);
    process.stderr.write(`kqueuey: cannot write to standard output: ${error.message}\n`);
    process.exit(EXIT_CODE.fault);
  });
}

/** Whether standard input is a pipe or a file, rather than a terminal or the /dev/null of services and cron jobs. */
function hasInput(): boolean {
  try {
    return !fstatSync(0).isCharacterDevice();
  } catch {
    return false;
  }
}

function inputPart(): number | undefined {
  const input = fstatSync(0);
  return input.isFile() && input.size > 0 ? process.stdin.bytesRead / input.size : undefined;
}

/** Prompts in line mode rather than raw mode, so that Ctrl-C still raises SIGINT. */
function ask(question: string): Promise<string> {
  const { signal } = stopping;
  const terminal = createInterface({
    input: process.stdin,
    output: process.stderr,
    terminal: false,
  });
  return new Promise((resolve) => {
    // After Ctrl-D or Ctrl-C the cursor is still on the prompt's line, so the caller gets a line feed to print.
    terminal.once("close", () => resolve("\n"));
    signal.addEventListener("abort", () => terminal.close(), { once: true });
    terminal.question(question, (answer) => {
      resolve(answer);
      terminal.close();
    });
  });
}

/** Reports key presses in raw mode, in which Ctrl-C is an ordinary key. */
function keys(pressed: (key: string) => void): () => void {
  const { stdin } = process;
  const onData = (bytes: Buffer): void => pressed(bytes.toString());
  stdin.setRawMode(true);
  stdin.on("data", onData);
  return () => {
    stdin.off("data", onData);
    stdin.setRawMode(false);
    stdin.pause();
  };
}

const hasTerminals = terminalFds.length === 3;

listenToSignals();
process.on("exit", closeLostTerminals);
const output = openOutput();
exitOnOutputError(output);
// Ignore a closed standard error: the command continues, and its exit code reports the outcome.
process.stderr.on("error", () => undefined);

let foundDevCluster: DevCluster | undefined;

/** The result is kept, so that a command does not switch to another cluster when `kqueuey dev` stops. */
function devCluster(): DevCluster | undefined {
  try {
    foundDevCluster ??= findDevCluster(process.cwd(), process.getuid?.());
  } catch {
    // The current folder has been deleted.
  }
  return foundDevCluster;
}

const context: Omit<CliContext, "lines"> = {
  ...takeLauncherVariables(process.env),
  out: (text) => {
    output.write(text);
  },
  outTaken: () => outputFlushed(output, stopping.signal),
  err: (text) => {
    if (worker === undefined) process.stderr.write(text);
    else worker.err(text);
  },
  outIsTerminal: process.stdout.isTTY === true,
  errIsTerminal: process.stderr.isTTY === true,
  isTyped: () => isInteractive(),
  ...(hasTerminals ? { ask, keys } : {}),
  screen: () => ({
    rows: process.stdout.rows ?? 24,
    // If standard output is redirected, progress is still drawn on standard error, so use its width.
    columns: process.stdout.columns ?? process.stderr.columns ?? 80,
  }),
  input: () => process.stdin,
  inputPart,
  readFile: (path) => readFileSync(path),
  connect: (endpoints, options) => {
    if (client === undefined) throw new Error("`kqueuey serve` does not load the client library");
    // A node at its connection limit admits operators by the first name.
    return client.connect(
      endpoints,
      options,
      worker === undefined ? "kqueuey-cli" : "kqueuey-work",
    );
  },
  signal: stopping.signal,
  becomeService: (listener, hooks) => {
    reload = listener;
    worker = hooks;
    if (hooks !== undefined) listenToWorkerSignals(hooks);
    stopWhenParentExits();
  },
  devCluster: () => devCluster()?.endpoints,
  devProblem: () => devCluster()?.problem,
  nowMs: () => performance.now(),
  mainPath: fileURLToPath(new URL(`main${extname(import.meta.url)}`, import.meta.url)),
};

/** How long open handles, such as the sockets of a failed node, may delay the exit of a finished process. */
const LINGER_MS = 1_000;
/** How long a worker that has settled its jobs waits for a slow reader of their output. */
const WORKER_FLUSH_MS = 5_000;

/** Loads only the code that the command needs, because `serve` and `dev` must be ready soon. */
async function runCommand(args: readonly string[]): Promise<number> {
  if (args[0] !== "serve") client = await import("./process/client-library.ts");
  const full = { ...context, lines: hasInput() ? client?.inputLines : undefined };
  if (args[0] === "serve" || args[0] === "dev") return runProgram(args, full, prepareServerCommand);
  return (await import("./program.ts")).runCli(args, full);
}

/** Runs the command. A top-level await would deadlock in the bundle, where the commands import from this chunk. */
export async function runProcess(): Promise<void> {
  const exitCode = await runCommand(process.argv.slice(2));
  // A forced stop has already set its own code.
  process.exitCode ??= exitCode;
  if (worker !== undefined)
    await Promise.race([worker.flushed(), sleep(WORKER_FLUSH_MS, undefined, { ref: false })]);
  // Wait until the output has been read, except in `serve` and `dev`, whose shutdown must not depend on a reader.
  if (reload === undefined) await outputFlushed(output, stopping.signal);
  // The IPC channel to `kqueuey dev` would keep the process alive.
  if (process.connected) process.disconnect();
  setTimeout(() => process.exit(), LINGER_MS).unref();
}
