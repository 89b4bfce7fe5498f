/** A terminal progress line with the count, rate and estimated remaining time of a long operation. */
import { formatShortDuration } from "@kqueuey/contract";
import type { CliContext } from "../environment.ts";
import { formatCount } from "./table.ts";

/** The progress so far. */
export interface Step {
  /** The number of items processed. */
  readonly done: number;
  /** The completed fraction, from 0 to 1. Undefined if the total is unknown. */
  readonly fraction: number | undefined;
  /** Whether the fraction is also drawn as a bar. */
  readonly hasBar?: boolean;
}

interface Sample extends Step {
  readonly atMs: number;
}

/** Operations that finish within this time show no progress line. */
const SILENT_MS = 1_000;
const SHOW_EVERY_MS = 200;
/** The rate and the estimate use this sliding window, so that they reflect the current speed. */
const RECENT_MS = 10_000;
const BAR_COLUMNS = 12;

/** Moves the cursor to the start of the line and erases the line. */
export const CLEAR_LINE = "\r\u001b[K";

/** Truncates text to the terminal's width, because CLEAR_LINE cannot erase a line that has wrapped. */
export function truncateToScreen({ screen }: CliContext, text: string): string {
  return screen === undefined ? text : text.slice(0, Math.max(0, screen().columns - 1));
}

/** Draws the progress line on standard error. Does nothing if that is not a terminal. */
export class Progress {
  readonly #context: CliContext;
  readonly #verb: string;
  readonly #unit: string;
  readonly #beganMs: number;
  #samples: Sample[];
  #isShown = false;

  /** `verb` and `unit` label the count, as in "sent 100 messages". */
  constructor(context: CliContext, verb: string, unit = "messages") {
    this.#context = context;
    this.#unit = unit;
    this.#verb = verb;
    this.#beganMs = context.nowMs();
    this.#samples = [{ atMs: this.#beganMs, done: 0, fraction: 0 }];
  }

  /** Updates the line. Calls are throttled, so this may be called at any rate. */
  show(step: Step): void {
    if (this.#context.errIsTerminal !== true) return;
    const atMs = this.#context.nowMs();
    const last = this.#samples.at(-1);
    if (last !== undefined && atMs - last.atMs < SHOW_EVERY_MS) return;
    this.#samples.push({ ...step, atMs });
    while (this.#samples.length > 2 && (this.#samples[1]?.atMs ?? atMs) <= atMs - RECENT_MS) {
      this.#samples.shift();
    }
    if (atMs - this.#beganMs < SILENT_MS) return;
    const text = `${barOf(step)}${this.#verb} ${this.#text(step, atMs)}`;
    this.#context.err(`${CLEAR_LINE}${truncateToScreen(this.#context, text)}`);
    this.#isShown = true;
  }

  /** Erases the line. */
  end(): void {
    if (this.#isShown) this.#context.err(CLEAR_LINE);
    this.#isShown = false;
  }

  #text({ done, fraction }: Step, atMs: number): string {
    const first = this.#samples[0] ?? { atMs: this.#beganMs, done: 0, fraction: 0 };
    const tookMs = atMs - first.atMs;
    const rate = formatCount(((done - first.done) * 1_000) / tookMs);
    const head = `${formatCount(done)} ${this.#unit}, ${rate} per second`;
    if (fraction === undefined) return head;
    const grown = fraction - (first.fraction ?? 0);
    const percent = `${Math.floor(fraction * 100)}%`;
    if (grown <= 0) return `${head}, ${percent}`;
    return `${head}, ${percent}, ${formatShortDuration(((1 - fraction) * tookMs) / grown)} left`;
  }
}

function barOf({ hasBar, fraction }: Step): string {
  if (hasBar !== true || fraction === undefined) return "";
  return `[${"#".repeat(Math.floor(fraction * BAR_COLUMNS)).padEnd(BAR_COLUMNS, "-")}] `;
}

export { formatShortDuration };
