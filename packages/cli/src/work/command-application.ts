/**
 * Runs each job as a process. The process leads its own process group, so that Ctrl-C at the terminal does not reach it
 * and the worker can end it together with its children. The group is killed before the job's message is settled.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync } from "node:fs";
import { DeadLetter, type Message } from "@kqueuey/client";
import { errorMessage } from "@kqueuey/contract";
import {
  type Application,
  type ApplicationOptions,
  JobFailure,
  timeoutOutcome,
  Unavailable,
} from "./application.ts";
import { checkCommand } from "./command-check.ts";
import { ErrorOutput } from "./error-output.ts";
import { JobFolder } from "./job-folder.ts";
import { type Environment, jobVariables } from "./job-metadata.ts";
import { type JobOutput, parseResultFile } from "./job-output.ts";
import { ProcessGroups } from "./process-groups.ts";

/** `EX_DATAERR` of sysexits.h, which means that the input is incorrect. */
const EXIT_DEAD_LETTER = 65;
/** The time between SIGTERM and SIGKILL. */
const KILL_GRACE_MS = 2_000;

interface CommandOptions extends ApplicationOptions {
  readonly env: Environment;
  readonly stopTimeoutMs: number;
}

interface JobProcess {
  readonly child: ChildProcess;
  readonly group: number;
  readonly errors: ErrorOutput;
  readonly folder: JobFolder;
}

/** The application of `kqueuey work QUEUE -- COMMAND`. */
export class CommandApplication implements Application {
  readonly name: string;
  readonly #command: readonly string[];
  readonly #options: CommandOptions;
  readonly #groups = new ProcessGroups();
  readonly #folders = new Set<JobFolder>();
  readonly #idleFolders: JobFolder[] = [];

  constructor(command: readonly string[], options: CommandOptions) {
    this.name = command[0] ?? "";
    this.#command = command;
    this.#options = options;
  }

  async check(): Promise<string | undefined> {
    return checkCommand(this.#command, this.#options.env["PATH"]);
  }

  async run(message: Message, signal: AbortSignal): Promise<JobOutput | undefined> {
    const job = await this.#start(message);
    const { child, errors, folder } = job;
    const { interruption, isPipeFree } = await this.#supervise(job, signal);
    try {
      // A command may exit with 0 on SIGTERM although it has not finished its work.
      if (interruption !== undefined) throw new JobFailure(interruption, errors.reason);
      if (child.exitCode !== 0) throw await this.#failureOf(job);
      return parseResultFile(folder.readResult());
    } finally {
      folder.removeResult();
      if (isPipeFree) this.#idleFolders.push(folder);
      else this.#discard(folder);
    }
  }

  close(): void {
    this.#groups.close();
    for (const folder of this.#folders) this.#discard(folder);
  }

  async #start(message: Message): Promise<JobProcess> {
    let folder: JobFolder | undefined;
    let input: number | undefined;
    let pipe: ReturnType<JobFolder["openErrorPipe"]>;
    try {
      folder = this.#takeFolder();
      input = folder.openInput(message.body);
      pipe = folder.openErrorPipe();
      const env = { ...this.#options.env, ...jobVariables(message) };
      env["KQUEUEY_RESULT_FILE"] = folder.resultFile;
      this.#groups.announce(folder.jobMarker);
      const child = spawn(this.name, this.#command.slice(1), {
        env,
        detached: true,
        stdio: [input, "inherit", pipe?.writeFd ?? "pipe"],
      });
      const stderr = pipe?.reader ?? child.stderr;
      if (child.pid === undefined || stderr === null) throw (await once(child, "error"))[0];
      this.#groups.add(child.pid);
      return { child, group: child.pid, errors: new ErrorOutput(stderr), folder };
    } catch (error) {
      pipe?.reader.destroy();
      if (folder !== undefined) this.#discard(folder);
      throw new Unavailable((await this.check()) ?? errorMessage(error));
    } finally {
      for (const fd of [input, pipe?.writeFd]) if (fd !== undefined) closeSync(fd);
    }
  }

  /** Waits until the process has exited, and ends its group on a timeout or an abort. */
  async #supervise(
    { child, group, errors }: JobProcess,
    signal: AbortSignal,
  ): Promise<{ readonly interruption: string | undefined; readonly isPipeFree: boolean }> {
    const { jobTimeoutMs, stopTimeoutMs, stopping } = this.#options;
    const timers: NodeJS.Timeout[] = [];
    let interruption: string | undefined;
    const interrupt = (outcome: string): void => {
      if (child.exitCode === null && child.signalCode === null) interruption ??= outcome;
      this.#groups.terminate(group);
      // A stopping worker aborts its handlers just before the stop timeout. The command gets half of the time left.
      const graceMs = stopping.aborted ? Math.min(500, stopTimeoutMs / 20) : KILL_GRACE_MS;
      timers.push(setTimeout(() => this.#groups.kill(group), graceMs));
    };
    const onAbort = (): void => interrupt("interrupted");
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort);
    if (jobTimeoutMs !== undefined)
      timers.push(setTimeout(interrupt, jobTimeoutMs, timeoutOutcome(jobTimeoutMs)));
    await once(child, "exit");
    const isPipeFree = await errors.drain();
    signal.removeEventListener("abort", onAbort);
    for (const timer of timers) clearTimeout(timer);
    this.#groups.kill(group);
    return { interruption, isPipeFree };
  }

  async #failureOf({ child: { exitCode, signalCode }, errors }: JobProcess): Promise<Error> {
    const outcome = exitCode === null ? `killed by ${signalCode}` : `exit code ${exitCode}`;
    if (exitCode === EXIT_DEAD_LETTER) return new DeadLetter(errors.reason || outcome);
    // By default, systemd stops a service by sending SIGTERM to all of its processes.
    if (signalCode === "SIGTERM" && this.#options.stopping.aborted) return new Unavailable(outcome);
    const missing = await this.check();
    return missing === undefined
      ? new JobFailure(outcome, errors.reason)
      : new Unavailable(missing);
  }

  #takeFolder(): JobFolder {
    const idle = this.#idleFolders.pop();
    if (idle?.exists === true) return idle;
    if (idle !== undefined) this.#discard(idle);
    const folder = new JobFolder();
    this.#folders.add(folder);
    return folder;
  }

  #discard(folder: JobFolder): void {
    this.#folders.delete(folder);
    folder.remove();
  }
}
