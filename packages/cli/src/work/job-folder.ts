/**
 * A private temporary folder with the files of one job at a time: its input, its result file and its standard error.
 *
 * Node's own "pipes" to a child are sockets, which Linux cannot open as /dev/stdin or /dev/stderr, as many scripts do.
 * The input is therefore an unlinked file, which a command may also leave unread, and standard error is a named pipe.
 * Creating that pipe takes a process, so later jobs reuse the folder.
 */
import { spawnSync } from "node:child_process";
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { OUTPUT_BYTES_MAX } from "./job-output.ts";

const READ_WITHOUT_WAITING = constants.O_RDONLY | constants.O_NONBLOCK;

/** One folder. Its methods throw the errors of the file system. */
export class JobFolder {
  readonly #path = mkdtempSync(resolve(tmpdir(), "kqueuey-work-"));
  readonly #errorPipe = join(this.#path, "stderr");
  #jobs = 0;

  constructor() {
    if (process.platform === "linux")
      spawnSync("mkfifo", [this.#errorPipe], { stdio: "ignore", env: {} });
  }

  /** The system may clean up the temporary files of an idle worker. */
  get exists(): boolean {
    return existsSync(this.#path);
  }

  /** Each job has its own file name, so that a stray process of an earlier job cannot write to it. */
  get resultFile(): string {
    return join(this.#path, `result-${this.#jobs}.json`);
  }

  /** The end of the result file's path, which identifies the current job on this machine. */
  get jobMarker(): string {
    return relative(dirname(this.#path), this.resultFile);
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

  /** Opens both ends of the named pipe, if the folder has one. The caller closes them. */
  openErrorPipe(): { readonly reader: Socket; readonly writeFd: number } | undefined {
    if (!existsSync(this.#errorPipe)) return undefined;
    const fd = openSync(this.#errorPipe, READ_WITHOUT_WAITING);
    try {
      const writeFd = openSync(this.#errorPipe, constants.O_WRONLY);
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

  removeResult(): void {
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
