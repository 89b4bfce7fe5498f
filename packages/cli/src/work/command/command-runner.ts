/**
 * Starts the processes of the user's command. Each leads its own session, so that no signal from the worker's terminal
 * reaches it, and writes to pipes that the worker reads, so that no failure of the worker's output reaches it.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync } from "node:fs";
import type { Readable } from "node:stream";
import { errorMessage } from "@kqueuey/contract";
import { JobFailure, Unavailable } from "../application.ts";
import { checkCommand } from "../command-check.ts";
import type { Environment } from "../job-metadata.ts";
import type { WorkerHost } from "../worker-host.ts";
import { CommandProcess, type ProcessOptions } from "./command-process.ts";
import { JobFolder, type NamedPipe, type StreamName } from "./job-folder.ts";
import { OutputPipe } from "./output-pipe.ts";
import { ProcessTrees, TAG_VARIABLE } from "./process-trees.ts";

/** The settings of an application that runs a command. */
export interface CommandOptions extends ProcessOptions {
  readonly env: Environment;
  readonly host: WorkerHost;
}

/** What differs between the processes of one command. */
export interface CommandInput {
  readonly variables: Environment;
  /** If set, the process gets an empty folder for its lifetime, and the variables that this function returns. */
  readonly scratchVariables?: (folder: string, env: Environment) => Environment;
  /** The content of standard input, which is empty by default. */
  readonly input?: Uint8Array;
  readonly onOutput?: (chunk: Buffer, stream: StreamName) => void;
}

/** Owns the processes and temporary folders of one command. */
export class CommandRunner {
  readonly name: string;
  readonly #command: readonly string[];
  readonly #options: CommandOptions;
  readonly #trees = new ProcessTrees();
  readonly #folders = new Set<JobFolder>();
  readonly #idleFolders: JobFolder[] = [];
  #isClosed = false;

  constructor(command: readonly string[], options: CommandOptions) {
    this.name = command[0] ?? "";
    this.#command = command;
    this.#options = options;
  }

  /** Resolves to the reason why the command cannot run, or to undefined if it can. */
  async check(): Promise<string | undefined> {
    return checkCommand(this.#command, this.#options.env["PATH"]);
  }

  /** Starts a process once a slow reader of the worker's output has caught up. */
  async start(input: CommandInput, signal: AbortSignal): Promise<CommandProcess> {
    const { stdout, stderr, forced } = this.#options.host;
    if (stdout.isBusy || stderr.isBusy)
      await waitUnlessAborted(Promise.all([stdout.flushed, stderr.flushed]), [signal, forced]);
    if (this.#isClosed || forced.aborted) throw new Unavailable("the worker has stopped");
    if (signal.aborted) throw new JobFailure("interrupted");
    let folder: JobFolder | undefined;
    try {
      folder = this.#takeFolder();
      return await this.#spawn(folder, input);
    } catch (error) {
      if (folder !== undefined) this.#discard(folder);
      throw new Unavailable((await this.check()) ?? errorMessage(error));
    }
  }

  /** Kills all processes, and removes the temporary folders. */
  close(): void {
    this.#isClosed = true;
    this.#trees.close();
    for (const folder of this.#folders) this.#discard(folder);
  }

  async #spawn(folder: JobFolder, job: CommandInput): Promise<CommandProcess> {
    const input = folder.openInput(job.input ?? new Uint8Array());
    let out: NamedPipe | undefined;
    let err: NamedPipe | undefined;
    try {
      out = folder.openPipe("stdout");
      err = folder.openPipe("stderr");
      const tag = this.#trees.nextTag();
      const child = spawn(this.name, this.#command.slice(1), {
        env: {
          // Python buffers its output to a pipe, but the user of a terminal expects to see each line at once.
          PYTHONUNBUFFERED: process.stdout.isTTY ? "1" : undefined,
          ...this.#options.env,
          ...job.variables,
          ...job.scratchVariables?.(folder.createScratch(), this.#options.env),
          KQUEUEY_RESULT_FILE: folder.resultFile,
          [TAG_VARIABLE]: tag,
        },
        detached: true,
        stdio: [input, out?.writeFd ?? "pipe", err?.writeFd ?? "pipe"],
      });
      const [stdout, stderr] = [out?.reader ?? child.stdout, err?.reader ?? child.stderr];
      if (child.pid === undefined || stdout === null || stderr === null)
        throw (await once(child, "error"))[0];
      return new CommandProcess(child, this.#options, {
        tree: this.#trees.add(child.pid, tag),
        stdout: this.#forward(stdout, "stdout", job),
        stderr: this.#forward(stderr, "stderr", job),
        check: () => this.check(),
        readResult: () => this.#readResult(folder),
        release: (isReusable) => this.#release(folder, isReusable),
      });
    } catch (error) {
      for (const pipe of [out, err]) pipe?.reader.destroy();
      throw error;
    } finally {
      for (const fd of [input, out?.writeFd, err?.writeFd]) if (fd !== undefined) closeSync(fd);
    }
  }

  #forward(source: Readable, stream: StreamName, { onOutput }: CommandInput): OutputPipe {
    const { host, jobTimeoutMs } = this.#options;
    if (onOutput !== undefined) source.on("data", (chunk: Buffer) => onOutput(chunk, stream));
    // A job with a time limit must not spend that time waiting for the reader of the worker's output.
    return new OutputPipe(source, host[stream], { mayWait: jobTimeoutMs === undefined });
  }

  /** After `close`, a missing result file no longer means that the command wrote none. */
  #readResult(folder: JobFolder): Buffer {
    if (this.#isClosed) throw new Unavailable("the worker has stopped");
    return folder.readResult();
  }

  #takeFolder(): JobFolder {
    const idle = this.#idleFolders.pop();
    if (idle?.exists === true) return idle;
    if (idle !== undefined) this.#discard(idle);
    const folder = new JobFolder();
    this.#folders.add(folder);
    return folder;
  }

  #release(folder: JobFolder, isReusable: boolean): void {
    folder.removeJobFiles();
    if (isReusable) this.#idleFolders.push(folder);
    else this.#discard(folder);
  }

  #discard(folder: JobFolder): void {
    this.#folders.delete(folder);
    folder.remove();
  }
}

/** Removes its listeners afterwards, because a signal may live as long as the worker. */
function waitUnlessAborted(
  promise: Promise<unknown>,
  signals: readonly AbortSignal[],
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      for (const signal of signals) signal.removeEventListener("abort", end);
      resolve();
    };
    for (const signal of signals) signal.addEventListener("abort", end);
    if (signals.some(({ aborted }) => aborted)) end();
    void promise.then(end);
  });
}
