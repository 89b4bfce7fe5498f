/**
 * Sends or publishes each line of standard input as a message. An invalid line is reported and the other lines are
 * still sent. A cluster error stops the command, which then prints the line to resume from.
 */
import type { NewMessage, SendBatchOptions, SendBatchResult } from "@kqueuey/client";
import { ERRORS, type ErrorCode, KQueueyError } from "@kqueuey/contract";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE, exitCodeOf } from "../../errors/exit-code.ts";
import { Progress } from "../../render/progress.ts";
import { escapeControls, formatCount, formatMessages } from "../../render/table.ts";
import type { MessageLines, Verb } from "./message-input.ts";

/** The input and options of `sendLines`. */
export interface LinesCall {
  readonly verb: Verb;
  readonly input: MessageLines;
  readonly options: ClusterOptions;
  readonly sendBatch: (
    messages: AsyncIterable<NewMessage>,
    options: SendBatchOptions,
  ) => Promise<SendBatchResult>;
}

interface LineFailure {
  readonly line: number;
  /** The zero-based index among the input's messages, which excludes empty lines. */
  readonly index: number;
  readonly error: KQueueyError;
}

/**
 * A batch ends after this many lines or this much time. Between batches the command checks for failures and updates its
 * progress line.
 */
const BATCH_LINES = 50_000;
const BATCH_MS = 1_000;
/** How many failures are printed individually. */
const FAILURES_SHOWN_MAX = 10;
/** The command stops after this many failures, because the whole input is then probably wrong. */
const FAILURES_MAX = 10_000;

const PER_MESSAGE_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "INVALID_ARGUMENT",
  "INVALID_MESSAGE",
  "MESSAGE_TOO_LARGE",
  "PARENT_NOT_WAITING",
  "UNSAFE",
]);
const MISSING_TARGET_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "QUEUE_NOT_FOUND",
  "TOPIC_NOT_FOUND",
]);

/** Sends the lines in batches, then prints the totals and any failures. */
export async function sendLines(context: CliContext, call: LinesCall): Promise<void> {
  const reader = new LineBatchReader(context, call.input);
  const done = call.verb === "send" ? "sent" : "published";
  const progress = new Progress(context, done);
  const failures: LineFailure[] = [];
  let sent = 0;
  let duplicates = 0;
  let unmatched = 0;
  let unrepaired: readonly number[] = [];
  let stop: LineFailure | undefined;
  while (!reader.hasEnded && stop === undefined && failures.length < FAILURES_MAX) {
    const part = await sendBatch(context, call, reader);
    sent += part.sent;
    duplicates += part.duplicates;
    unmatched += part.unmatched;
    unrepaired = unrepaired.concat(part.unrepaired);
    failures.push(...part.failures);
    stop = part.failures.find(({ error }) => !PER_MESSAGE_ERRORS.has(error.code));
    progress.show({ done: sent, fraction: context.inputPart?.() });
  }
  progress.end();
  const dropped =
    duplicates === 0 ? "" : `, dropped ${formatCount(duplicates)} with a duplicate key or slot`;
  const unrouted = unmatched === 0 ? "" : `; ${formatCount(unmatched)} matched no subscription`;
  print(context, call.options, {
    json: {
      sent,
      ...(duplicates === 0 ? {} : { duplicates }),
      ...(unmatched === 0 ? {} : { unmatched }),
      ...(unrepaired.length === 0 ? {} : { unrepaired }),
      failed: failures.length,
      failures: failures.map(failureToJson),
    },
    text: `${done} ${formatMessages(sent - duplicates)}${dropped}${unrouted}\n`,
  });
  warnOfUnrepaired(context, unrepaired);
  if (reader.index === 0 && failures.length === 0) {
    const what = reader.line === 0 ? "was empty" : `had no lines to ${call.verb}`;
    context.err(`kqueuey: standard input ${what}\n`);
  }
  // If the target never existed, there is nothing to resume, and the usual report can suggest the right name.
  if (stop?.index === 0 && MISSING_TARGET_ERRORS.has(stop.error.code)) throw stop.error;
  if (failures.length > 0) throw reportFailures(context, { failures, stop, reader, done });
}

/** Names the failed places for which a repeated send of children has stored nothing. */
export function warnOfUnrepaired(context: CliContext, indexes: readonly number[] = []): void {
  if (indexes.length === 0) return;
  const more = indexes.length > FAILURES_SHOWN_MAX ? ", ..." : "";
  const shown = indexes.slice(0, FAILURES_SHOWN_MAX).join(", ") + more;
  context.err(
    `kqueuey: the parent still has failed places (${shown}): redrive their dead letters, or send the children as JSON lines with "repair": true in their "parent"\n`,
  );
}

async function sendBatch(
  context: CliContext,
  call: LinesCall,
  reader: LineBatchReader,
): Promise<{
  readonly sent: number;
  readonly duplicates: number;
  readonly unmatched: number;
  readonly unrepaired: readonly number[];
  readonly failures: readonly LineFailure[];
}> {
  const messages = reader.nextBatch();
  let result: Omit<SendBatchResult, "ids">;
  try {
    const options = { failures: "return", signal: context.signal } as const;
    result = await call.sendBatch(messages, options);
  } catch (error) {
    const ended = KQueueyError.from(error);
    const { sent, firstFailed, duplicates, unmatched } = ended.details;
    if (typeof sent !== "number" || typeof firstFailed !== "number") throw error;
    result = {
      sent,
      duplicates: Number(duplicates ?? 0),
      unmatched: Number(unmatched ?? 0),
      failures: [{ index: firstFailed, error: ended }],
    };
  }
  const failed = result.failures.map(({ index, error }) => ({
    ...(reader.positions[index] ?? { line: reader.line + 1, index: reader.index }),
    error,
  }));
  const failures = [...failed, ...reader.takeRejected()].sort((a, b) => a.line - b.line);
  const { sent, duplicates = 0, unmatched = 0, unrepaired = [] } = result;
  return { sent, duplicates, unmatched, unrepaired, failures };
}

function reportFailures(
  context: CliContext,
  found: {
    readonly failures: readonly LineFailure[];
    readonly stop: LineFailure | undefined;
    readonly reader: LineBatchReader;
    readonly done: string;
  },
): CommandExit {
  const { failures, stop, reader, done } = found;
  if (stop?.error.code === "CANCELLED") {
    context.err(`kqueuey: interrupted\n${resumeHint(stop.line)}`);
    return new CommandExit(EXIT_CODE.interrupted);
  }
  const invalid = failures.filter(({ error }) => PER_MESSAGE_ERRORS.has(error.code));
  for (const { line, error } of invalid.slice(0, FAILURES_SHOWN_MAX)) {
    context.err(`kqueuey: line ${line}: ${error.code}: ${escapeControls(error.message)}\n`);
  }
  const were = failures.length === 1 ? "was" : "were";
  context.err(`kqueuey: ${formatMessages(failures.length)} ${were} not ${done}\n`);
  if (stop === undefined) {
    if (!reader.hasEnded) context.err(resumeHint(reader.line + 1));
    return new CommandExit(EXIT_CODE.refused);
  }
  const { line, error } = stop;
  context.err(
    `kqueuey: stopped at line ${line}: ${error.code}: ${error.message}\n  ${ERRORS[error.code].doc}\n${resumeHint(line)}`,
  );
  return new CommandExit(exitCodeOf(error.code));
}

function resumeHint(line: number): string {
  return `  Resume with --from-line ${line}. Some later lines may already be stored.\n`;
}

function failureToJson({ line, index, error }: LineFailure): Record<string, unknown> {
  return { line, index, code: error.code, message: error.message };
}

/** Reads the input one batch at a time and tracks the line number of each message. */
class LineBatchReader {
  readonly #source: MessageLines;
  readonly #nowMs: () => number;
  readonly #input: AsyncIterator<string | Uint8Array>;
  #rejected: LineFailure[] = [];
  /** The position of each message of the current batch. */
  positions: { readonly line: number; readonly index: number }[] = [];
  /** The number of the last line read, counting from 1. */
  line = 0;
  /** The number of messages read so far, including invalid ones. */
  index = 0;
  hasEnded = false;

  constructor(context: CliContext, source: MessageLines) {
    this.#source = source;
    this.#nowMs = context.nowMs;
    this.#input = source.lines()[Symbol.asyncIterator]();
  }

  async *nextBatch(): AsyncGenerator<NewMessage> {
    const untilMs = this.#nowMs() + BATCH_MS;
    this.positions = [];
    while (
      !this.hasEnded &&
      this.positions.length < BATCH_LINES &&
      this.#rejected.length < FAILURES_MAX
    ) {
      const next = await this.#input.next();
      if (next.done === true) {
        this.hasEnded = true;
        return;
      }
      this.line += 1;
      if (this.#source.skips(next.value, this.line)) continue;
      const position = { line: this.line, index: this.index };
      this.index += 1;
      const message = this.#read(next.value, position);
      if (message === undefined) continue;
      this.positions.push(position);
      yield message;
      if (this.#nowMs() >= untilMs) return;
    }
  }

  takeRejected(): readonly LineFailure[] {
    const rejected = this.#rejected;
    this.#rejected = [];
    return rejected;
  }

  #read(
    line: string | Uint8Array,
    position: { readonly line: number; readonly index: number },
  ): NewMessage | undefined {
    try {
      return this.#source.read(line);
    } catch (error) {
      this.#rejected.push({ ...position, error: KQueueyError.from(error) });
      this.hasEnded = position.index === 0 && this.#source.isWrongFormat(line);
      return undefined;
    }
  }
}
