/**
 * Reports the progress of a backup, restore or verification: one updating line on a terminal, otherwise a plain log
 * line every 30 seconds.
 */
import type { CliContext } from "../environment.ts";
import { Progress } from "../render/progress.ts";
import { formatCount } from "../render/table.ts";
import { MIB } from "./format.ts";

const PLAIN_EVERY_MS = 30_000;

/** Progress reporter that counts bytes. */
export class TransferProgress {
  readonly #context: CliContext;
  readonly #verb: string;
  readonly #isPlain: boolean;
  readonly #line: Progress;
  #reportedAtMs: number;

  /** With `json`, plain lines are suppressed, because standard error must hold at most one JSON document. */
  constructor(context: CliContext, verb: string, json: boolean | undefined) {
    this.#context = context;
    this.#verb = verb;
    this.#isPlain = context.errIsTerminal !== true && json !== true;
    this.#line = new Progress(context, verb, "MiB");
    this.#reportedAtMs = context.nowMs();
  }

  show(bytes: number, totalBytes: number): void {
    this.#line.show({ done: bytes / MIB, fraction: bytes / totalBytes });
    const nowMs = this.#context.nowMs();
    if (!this.#isPlain || nowMs - this.#reportedAtMs < PLAIN_EVERY_MS) return;
    this.#reportedAtMs = nowMs;
    const [done, total] = [bytes, totalBytes].map((each) => formatCount(each / MIB));
    this.#context.err(`${this.#verb} ${done} of ${total} MiB\n`);
  }

  end(): void {
    this.#line.end();
  }
}
