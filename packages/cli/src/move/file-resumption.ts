/**
 * Decides where a move from a file starts. If the file still begins with the lines that the target has, the move
 * continues after them. If it has none of those lines, it is a new file. If it has only some of them, it could be an
 * edited file or a new file that repeats some jobs. The move is then refused, because a wrong guess would duplicate or
 * lose messages.
 */
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { isBlankLine } from "../args/input/json-message.ts";
import { type MessageLine, parseMessageLine } from "../args/input/message-line.ts";
import { UsageError } from "../args/usage-error.ts";
import { LineCursor } from "./line-cursor.ts";
import { fingerprintOf, writtenKeyOf } from "./line-keys.ts";
import type { MessageFile } from "./message-file.ts";
import {
  extendSample,
  type FileProgress,
  newOrderSource,
  newProgress,
  type PendingLine,
  positionPathOf,
} from "./position-file.ts";

/** The start of a move. */
export interface Resumption {
  readonly cursor: LineCursor;
  readonly progress: FileProgress;
  /** Explains the decision at the start of the move. */
  readonly notice?: string | undefined;
  /** Tells the reader of the report that the target may lack the skipped lines. */
  readonly warning?: string | undefined;
}

const BATCH_LINES = RELAXED_LIMITS.batchEntries.max;

/** Returns the start of a move to `target`, or throws if it is unclear which lines the target should get. */
export async function findResumption(
  file: MessageFile,
  target: string,
  recorded: readonly FileProgress[],
): Promise<Resumption> {
  const { path } = file;
  const start = new LineCursor(file);
  const fresh = newProgress(target, start.prefix());
  const earlier = recorded.find((each) => each.target === target || each.target === "");
  if (earlier === undefined) {
    await refusePartlyMoved(file, recorded);
    const notice = `${path} was used with another target before, and this target gets all of it`;
    return { cursor: start, progress: fresh, notice: recorded.length > 0 ? notice : undefined };
  }
  const cursor = await LineCursor.after(file, earlier.moved);
  if (cursor === undefined) {
    await refuseEdited(file, earlier);
    const notice = `${path} has changed since its last move, so all of it is moved`;
    // The user may have deleted the moved lines after a failure, and kept those of the incomplete batch.
    return { cursor: start, progress: { ...fresh, pending: earlier.pending }, notice };
  }
  const advice = `To start over, delete ${positionPathOf(path)}`;
  const skips = cursor.offset > 0 || earlier.pending.some(({ isStored }) => isStored);
  const notice = skips ? `skipping the lines that were moved before. ${advice}` : undefined;
  if (earlier.target === "") {
    const progress = { ...earlier, target, ...(await reconstruct(file, cursor)) };
    const warning = `the skipped lines of ${path} were moved by an earlier release, which did not record their target. ${advice}`;
    return { cursor, progress, notice, warning: skips ? warning : undefined };
  }
  const keepsOrder =
    earlier.sent.offset === cursor.offset ||
    (await LineCursor.after(file, earlier.sent)) !== undefined;
  const progress = keepsOrder
    ? earlier
    : { ...earlier, orderSource: newOrderSource(), sent: earlier.moved };
  return { cursor, progress, notice };
}

/** If another target has only the start of the file, the user may mean the whole file or only the rest. */
async function refusePartlyMoved(
  file: MessageFile,
  others: readonly FileProgress[],
): Promise<void> {
  const longestFirst = others.map(({ moved }) => moved).sort((a, b) => b.offset - a.offset);
  for (const moved of longestFirst) {
    const cursor = moved.offset > 0 ? await LineCursor.after(file, moved) : undefined;
    if (cursor === undefined) continue;
    const rest = await cursor.peek(BATCH_LINES, false);
    const next = rest.findIndex((line) => !isBlankLine(line));
    if (next < 0) return;
    throw refusal(
      file,
      `the lines before line ${moved.lines + next + 1} of ${file.path} went to another target`,
    );
  }
}

async function refuseEdited(file: MessageFile, { sample, moved }: FileProgress): Promise<void> {
  const known = new Set(sample);
  for await (const lines of validLines(new LineCursor(file)))
    if (lines.some((line) => known.has(fingerprintOf(line))))
      throw refusal(
        file,
        `${file.path} has changed since it was moved up to line ${Math.max(1, moved.lines)}, and still has lines that the target already got`,
      );
}

/** Computes what a position file of version 1 lacks. Its move may have sent one more batch, with the written keys. */
async function reconstruct(
  file: MessageFile,
  cursor: LineCursor,
): Promise<Pick<FileProgress, "sample" | "pending">> {
  let sample: number[] = [];
  for await (const lines of validLines(new LineCursor(file), cursor.offset))
    sample = extendSample(sample, lines.map(fingerprintOf));
  const pending: PendingLine[] = [];
  const firstWithKey = new Map<string, number>();
  for (const line of (await cursor.peek(BATCH_LINES, false)).flatMap(parseIfValid)) {
    const [key, fingerprint] = [writtenKeyOf(line), fingerprintOf(line)];
    // An edited copy of a line must not share the key of its original.
    if (key === undefined || (firstWithKey.get(key) ?? fingerprint) !== fingerprint) continue;
    firstWithKey.set(key, fingerprint);
    pending.push({ fingerprint, key, isStored: false });
  }
  return { sample, pending };
}

async function* validLines(
  cursor: LineCursor,
  end = Number.POSITIVE_INFINITY,
): AsyncIterable<MessageLine[]> {
  while (cursor.offset < end) {
    const lines = await cursor.peek(Number.POSITIVE_INFINITY, false);
    if (lines.length === 0) return;
    const valid: MessageLine[] = [];
    for (const line of lines) {
      if (cursor.offset < end) valid.push(...parseIfValid(line));
      cursor.advance(line);
    }
    yield valid;
  }
}

/** The move reports an invalid line later, if it has to send that line. */
function parseIfValid(line: Buffer): MessageLine[] {
  try {
    return [parseMessageLine(line)];
  } catch {
    return [];
  }
}

function refusal({ path }: MessageFile, reason: string): UsageError {
  return new UsageError(
    `nothing was moved, because ${reason}. To send only some lines, put them in a new file. To send every line, delete ${positionPathOf(path)}`,
  );
}
