/** Copies a command's standard error to the worker's, and keeps its end as the reason for a failure. */
import type { Readable } from "node:stream";
import { stripVTControlCharacters } from "node:util";

const KEPT_BYTES_MAX = 4_096;
/** The cluster stores the first 256 bytes of a reason, which also names the exit code. */
const REASON_BYTES_MAX = 220;
/** How long the processes that a command leaves behind, such as a `tee`, have to finish their output. */
const DRAIN_MS = 1_000;

/** The standard error of one job. */
export class ErrorOutput {
  readonly #source: Readable;
  readonly #closed: Promise<void>;
  #tail = Buffer.alloc(0);

  constructor(source: Readable) {
    this.#source = source;
    this.#closed = new Promise((resolve) => source.once("close", () => resolve()));
    // A read error closes the stream, and the exit code still decides the outcome of the job.
    source.on("error", () => undefined);
    source.on("data", (chunk: Buffer) => {
      this.#tail = Buffer.concat([this.#tail, chunk]).subarray(-KEPT_BYTES_MAX);
      // A slow reader of the log output slows the command down, instead of filling the worker's memory.
      source.pause();
      process.stderr.write(chunk, () => source.resume());
    });
  }

  /** Reads the rest after the command has exited. Resolves to false if another process still has the pipe open. */
  async drain(): Promise<boolean> {
    const timer = setTimeout(() => this.#source.destroy(), DRAIN_MS);
    await this.#closed;
    clearTimeout(timer);
    return this.#source.readableEnded;
  }

  /** The end of the output as one line, without colours. */
  get reason(): string {
    const text = stripVTControlCharacters(this.#tail.toString());
    const line = Buffer.from(text.replace(/[\p{Cc}\s]+/gu, " ").trim());
    if (line.length <= REASON_BYTES_MAX) return line.toString();
    // A partial first word could be a password without the name by which the worker recognises and redacts it.
    const end = line.subarray(-REASON_BYTES_MAX).toString();
    return `…${end.replace(/^\S* |^\uFFFD+/, "")}`;
  }
}
