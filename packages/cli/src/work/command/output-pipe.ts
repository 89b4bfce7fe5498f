/** Copies an output stream of a command to the worker's, and keeps its end for the report of a failure. */
import type { Readable } from "node:stream";
import type { BufferedOutput } from "../../process/buffered-output.ts";

/** Most languages print an exception before its frames, and Java prints up to 1,024 of those. */
const KEPT_BYTES_MAX = 131_072;

/** The standard output or standard error of one process. */
export class OutputPipe {
  readonly #source: Readable;
  readonly #closed: Promise<void>;
  #mayWait: boolean;
  /** The end of the output, with one character for each byte, because a chunk can end inside a UTF-8 sequence. */
  #kept = "";

  /** With `mayWait`, a slow reader of `target` slows the process down, so that no output is dropped. */
  constructor(source: Readable, target: BufferedOutput, options: { readonly mayWait: boolean }) {
    this.#source = source;
    this.#mayWait = options.mayWait;
    this.#closed = new Promise((resolve) => source.once("close", () => resolve()));
    // A read error closes the stream, and the exit code still decides the outcome of the job.
    source.on("error", () => undefined);
    source.on("data", (chunk: Buffer) => {
      if (this.#kept.length > 2 * KEPT_BYTES_MAX) this.#kept = this.#kept.slice(-KEPT_BYTES_MAX);
      this.#kept += chunk.toString("latin1");
      target.write(chunk);
      if (!this.#mayWait || !target.isBusy) return;
      source.pause();
      void target.flushed.then(() => source.resume());
    });
  }

  /** The end of the output. */
  get tail(): string {
    const text = Buffer.from(this.#kept.slice(-KEPT_BYTES_MAX), "latin1").toString();
    // A partial first word could be a password without the name by which the worker recognises and redacts it.
    return this.#kept.length > KEPT_BYTES_MAX ? text.replace(/^\S* ?/, "…") : text;
  }

  forget(): void {
    this.#kept = "";
  }

  /** Reads the rest without waiting for a slow reader. Resolves when no process has the pipe open. */
  drain(): Promise<void> {
    this.#mayWait = false;
    this.#source.resume();
    return this.#closed;
  }

  /** Stops reading. Returns false if a process may still have the pipe open. */
  close(): boolean {
    this.#source.destroy();
    return this.#source.readableEnded;
  }
}
