/**
 * A private temporary folder with the files of one job at a time: its input, its result file and its output pipes.
 *
 * Node's own "pipes" to a child are sockets, which Linux cannot open as /dev/stdin or /dev/stderr, as many scripts do.
 * The input is therefore an unlinked file, which a command may also leave unread, and the outputs are named pipes.
 * Creating those pipes takes a process, so later jobs reuse the folder.
 */
import { spawnSync } from "node:child_process";
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { OUTPUT_BYTES_MAX } from "../job-output.ts";

const READ_WITHOUT_WAITING = constants.O_RDONLY | constants.O_NONBLOCK;

/** An output stream of a process. */
export type StreamName = "stdout" | "stderr";

/** Both ends of an open named pipe. */
export interface NamedPipe {
  readonly reader: Socket;
  readonly writeFd: number;
}

/** One folder. Its methods throw the errors of the file system. */
export class JobFolder {
  readonly #path = mkdtempSync(resolve(tmpdir(), "kqueuey-work-"));
  #jobs = 0;
  #scratch: string | undefined;

  constructor() {
    if (process.platform === "linux")
      spawnSync("mkfifo", ["stdout", "stderr"], { cwd: this.#path, stdio: "ignore", env: {} });
  }

  /** The system may clean up the temporary files of an idle worker. */
  get exists(): boolean {
    return existsSync(this.#path);
  }

  /** Each job has its own file name, so that a stray process of an earlier job cannot write to it. */
  get resultFile(): string {
    return join(this.#path, `result-${this.#jobs}.json`);
  }

  /** Begins a job, and returns a file descriptor for its body, which the caller closes. */
  openInput(body: Uint8Array): number {
    this.#jobs += 1;
    const file = join(this.#path, "input");
    writeFileSync(file, body);
    const fd = openSync(file, "r");
    unlinkSync(file);
    return fd;
  }

  /** Opens both ends of a named pipe, if the folder has it. The caller closes them. */
  openPipe(stream: StreamName): NamedPipe | undefined {
    const path = join(this.#path, stream);
    if (!existsSync(path)) return undefined;
    const fd = openSync(path, READ_WITHOUT_WAITING);
    try {
      const writeFd = openSync(path, constants.O_WRONLY);
      return { reader: new Socket({ fd, writable: false }), writeFd };
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  /** Returns the content of the result file, up to one byte more than the limit. A missing file is empty. */
  readResult(): Buffer {
    if (!existsSync(this.resultFile)) return Buffer.alloc(0);
    const fd = openSync(this.resultFile, READ_WITHOUT_WAITING);
    try {
      const bytes = Buffer.alloc(Math.min(fstatSync(fd).size, OUTPUT_BYTES_MAX + 1));
      return bytes.subarray(0, readSync(fd, bytes));
    } finally {
      closeSync(fd);
    }
  }

  /** Creates an empty folder for the temporary files of the current job's process, and returns its path. */
  createScratch(): string {
    this.#scratch = join(this.#path, `tmp-${this.#jobs}`);
    mkdirSync(this.#scratch);
    return this.#scratch;
  }

  removeJobFiles(): void {
    if (this.#scratch !== undefined) removeIfPossible(this.#scratch);
    removeIfPossible(this.resultFile);
  }

  remove(): void {
    removeIfPossible(this.#path);
  }
}

function removeIfPossible(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch {
    // A leftover temporary file must not change the outcome of a job.
  }
}
