/** Supervises one process of the user's command, and decides whether its failure is the fault of its job. */
import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { DeadLetter } from "@kqueuey/client";
import { errorMessage } from "@kqueuey/contract";
import {
  type ApplicationOptions,
  JobFailure,
  timeoutOutcome,
  Unavailable,
} from "../application.ts";
import { type FailureReport, parseFailure } from "./failure-report.ts";
import type { OutputPipe } from "./output-pipe.ts";
import type { ProcessTree } from "./process-trees.ts";

/** `EX_DATAERR` of sysexits.h, which means that the input is incorrect. */
const EXIT_DEAD_LETTER = 65;
/** PHP exits with this code after an uncaught exception, which it prints to standard output by default. */
const EXIT_PHP_FATAL = 255;
/** The time between SIGTERM and SIGKILL. */
const KILL_GRACE_MS = 2_000;
/** How long the processes that a command leaves behind, such as a `tee`, have to finish their output. */
const DRAIN_MS = 1_000;
const STOP_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"] as const;
/** A supervisor that signals all processes of a service may reach the worker this much later than a command. */
const STOP_SIGNAL_LAG_MS = 1_000;
const INTERRUPTED = "interrupted";

/** The time limits of a process. */
export interface ProcessOptions extends ApplicationOptions {
  readonly stopTimeoutMs: number;
}

interface CommandProcessDeps {
  readonly tree: ProcessTree;
  readonly stdout: OutputPipe;
  readonly stderr: OutputPipe;
  check(): Promise<string | undefined>;
  readResult(): Buffer;
  /** Frees the temporary folder, which is reusable if no process has its pipes open. */
  release(isReusable: boolean): void;
}

/** One process, together with the processes that it starts. */
export class CommandProcess {
  /** Resolves when the process has exited, its output has been read and all its processes have been killed. */
  readonly ended: Promise<void>;
  readonly #child: ChildProcess;
  readonly #options: ProcessOptions;
  readonly #deps: CommandProcessDeps;
  readonly #timers: NodeJS.Timeout[] = [];
  #interruption: string | undefined;
  #result: Buffer | undefined;
  #resultError: string | undefined;
  #endDrain: () => void = () => undefined;
  readonly #drainEnded = new Promise<void>((resolve) => {
    this.#endDrain = resolve;
  });

  constructor(child: ChildProcess, options: ProcessOptions, deps: CommandProcessDeps) {
    this.#child = child;
    this.#options = options;
    this.#deps = deps;
    this.ended = new Promise((resolve) => child.once("exit", resolve)).then(() => this.#cleanUp());
  }

  /** Whether the worker has begun to end the process. */
  get isInterrupted(): boolean {
    return this.#interruption !== undefined;
  }

  /** The content of the result file, if the process has ended successfully. */
  get result(): Buffer | undefined {
    return this.#result;
  }

  /** Interrupts the process at the job timeout or when `signal` is aborted, until the returned function is called. */
  watch(signal: AbortSignal): () => void {
    const { jobTimeoutMs } = this.#options;
    const onAbort = (): void => this.interrupt(INTERRUPTED);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    const timer =
      jobTimeoutMs === undefined
        ? undefined
        : setTimeout(() => this.interrupt(timeoutOutcome(jobTimeoutMs)), jobTimeoutMs);
    return () => {
      signal.removeEventListener("abort", onAbort);
      clearTimeout(timer);
    };
  }

  /** Sends SIGTERM and later SIGKILL. `outcome` begins the reason of the failure, unless the process has exited. */
  interrupt(outcome: string): void {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) {
      this.#endDrain();
      return;
    }
    const { stopping, stopTimeoutMs } = this.#options;
    const { tree } = this.#deps;
    this.#interruption ??= outcome;
    void tree.terminate();
    // A stopping worker aborts its handlers just before the stop timeout. The command gets half of the time left.
    const graceMs = stopping.aborted ? Math.min(500, stopTimeoutMs / 20) : KILL_GRACE_MS;
    this.#timers.push(setTimeout(() => void tree.kill().then(this.#endDrain), graceMs));
  }

  /** Keeps the output so far out of the reason for a later failure. */
  forgetOutput(): void {
    this.#deps.stdout.forget();
    this.#deps.stderr.forget();
  }

  /** Returns the error that settles the job of a process that has ended without success. */
  async failure(): Promise<Error> {
    const { exitCode, signalCode } = this.#child;
    const { reason, stack, isException } = this.#report();
    const exit = exitCode === null ? `killed by ${signalCode}` : `exit code ${exitCode}`;
    if (this.#interruption === INTERRUPTED && this.#options.stopping.aborted)
      return new Unavailable(INTERRUPTED);
    if (this.#interruption !== undefined) return new JobFailure(this.#interruption, reason, stack);
    if (exitCode === EXIT_DEAD_LETTER) return new DeadLetter(reason || exit);
    if (await this.#isWorkerStopping()) return new Unavailable(exit);
    if (this.#resultError !== undefined)
      return new JobFailure("cannot read the result file", this.#resultError);
    const missing = await this.#deps.check();
    if (missing !== undefined) return new Unavailable(missing);
    return isException && exitCode !== null
      ? new JobFailure(reason, "", stack)
      : new JobFailure(exit, reason, stack);
  }

  async #cleanUp(): Promise<void> {
    const { tree, stdout, stderr } = this.#deps;
    this.#timers.push(setTimeout(this.#endDrain, DRAIN_MS));
    await Promise.race([Promise.all([stdout.drain(), stderr.drain()]), this.#drainEnded]);
    await tree.kill();
    for (const timer of this.#timers) clearTimeout(timer);
    try {
      // A command may exit with 0 on SIGTERM although it has not finished its work.
      if (this.#child.exitCode === 0 && !this.isInterrupted) this.#result = this.#deps.readResult();
    } catch (error) {
      this.#resultError = errorMessage(error);
    }
    this.#deps.release([stdout.close(), stderr.close()].every(Boolean));
  }

  #report(): FailureReport {
    const report = parseFailure(this.#deps.stderr.tail);
    if (report.isException || this.#child.exitCode !== EXIT_PHP_FATAL) return report;
    const { tail } = this.#deps.stdout;
    const at = tail.search(/^(Fatal|Parse) error: /m);
    return at < 0 ? report : parseFailure(tail.slice(at));
  }

  /**
   * By default, systemd stops a service by signalling all its processes. A command can respond with any exit code, so
   * no failure during a shutdown is the job's fault. Shells and the JVM exit with 128 plus the number of the signal.
   */
  async #isWorkerStopping(): Promise<boolean> {
    const { exitCode, signalCode } = this.#child;
    const { stopping } = this.#options;
    const isSignalled = STOP_SIGNALS.some(
      (name) => signalCode === name || exitCode === 128 + constants.signals[name],
    );
    if (isSignalled)
      await sleep(STOP_SIGNAL_LAG_MS, undefined, { signal: stopping }).catch(() => undefined);
    // A signal that has already arrived is handled in the next turn of the event loop.
    await nextTurn();
    return stopping.aborted;
  }
}
