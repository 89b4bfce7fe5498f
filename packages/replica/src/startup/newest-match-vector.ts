/**
 * Finds the newest match vector in the Raft log at startup. A match vector records the index that each member has
 * acknowledged, and exposes a node that restarted from a stale disk. Its entry may be applied only after a leader is
 * elected, but this node needs the vector during that election in order to ignore such a node.
 */
import { type LogIndex, logIndex } from "@kqueuey/base";
import { readMatchVector } from "@kqueuey/queue";
import type { Entry, RecordedMatch } from "@kqueuey/raft";
import type { GroupStore } from "@kqueuey/storage";

/**
 * The number of entries in the first search window. A vector is logged every second, so one is usually found there.
 * Each further window is four times larger.
 */
const ENTRIES = 64;
const READ_BYTES = 4 * 1_048_576;

/** A match vector and the index of its entry. */
export interface NewestVector {
  readonly index: LogIndex;
  readonly vector: readonly RecordedMatch[];
}

type Log = Pick<GroupStore, "readEntries">;
type Done = (found: NewestVector | undefined) => void;

/** Searches backwards from `last` to `after`, exclusive. Read errors are ignored here and reported later in startup. */
export function findNewestVector(
  log: Log,
  { after, last }: Readonly<Record<"after" | "last", number>>,
  done: Done,
  entries: number = ENTRIES,
): void {
  if (last <= after) {
    done(undefined);
    return;
  }
  const from = Math.max(after + 1, last - entries + 1);
  findBetween(log, { from, upTo: last }, (found) => {
    if (found !== undefined) done(found);
    else findNewestVector(log, { after, last: from - 1 }, done, entries * 4);
  });
}

function findBetween(
  log: Log,
  { from, upTo }: Readonly<Record<"from" | "upTo", number>>,
  done: Done,
  before?: NewestVector,
): void {
  const range = { from: logIndex(from), upTo: logIndex(upTo), bytesMax: READ_BYTES };
  log.readEntries(range, (read) => {
    const entries = read.ok && read.value !== "compacted" ? read.value : [];
    const found = newestOf(entries) ?? before;
    const next = (entries.at(-1)?.index ?? upTo) + 1;
    if (next > upTo) done(found);
    else findBetween(log, { from: next, upTo }, done, found);
  });
}

function newestOf(entries: readonly Entry[]): NewestVector | undefined {
  for (const { index, kind, data } of entries.toReversed()) {
    const vector = kind === "commands" ? readMatchVector(data) : undefined;
    if (vector !== undefined) return { index, vector };
  }
  return undefined;
}
