/** Describes the stored data that a change of a queue's attributes deletes at once, for the confirmation before it. */
import { formatCount, formatDurationText, RELAXED_LIMITS } from "@kqueuey/contract";
import { type ClusterReader, ignoring } from "./cluster-reader.ts";
import { describeRetentionChange, formatAmount } from "./removals.ts";

/** The attributes that limit how long a queue keeps data. An absent one stays as it is, and 0 turns one off. */
export interface StoragePeriods {
  readonly retentionMs?: number | undefined;
  readonly historyMs?: number | undefined;
}

/** The cluster keeps no count of a history, so the records are read, up to this number. */
const COUNTED_RECORDS_MAX = 5_000;

/** Returns one sentence for each of the new periods that deletes something. */
export async function describeAttributeLosses(
  reader: ClusterReader,
  queue: string,
  { retentionMs = 0, historyMs }: StoragePeriods,
): Promise<readonly string[]> {
  const losses = await Promise.all([
    retentionMs === 0 ? undefined : describeRetentionChange(reader, queue, retentionMs),
    describeHistoryChange(reader, queue, historyMs),
  ]);
  return losses.filter((loss) => loss !== undefined);
}

/** Returns the sentence that counts the records that a new history period deletes, or undefined if it deletes none. */
export async function describeHistoryChange(
  reader: ClusterReader,
  queue: string,
  historyMs: number | undefined,
): Promise<string | undefined> {
  if (historyMs === undefined) return undefined;
  const { attributes } = await reader.describeQueue({ queue, omitCounts: true });
  if (historyMs >= (attributes?.jobs?.historyMs ?? 0)) return undefined;
  const count = await countOlderRecords(reader, queue, historyMs).catch(
    ignoring(reader, "ACCESS_DENIED", "UNAVAILABLE", "DEADLINE_EXCEEDED"),
  );
  if (count === 0) return undefined;
  const change =
    historyMs === 0
      ? `Turning off the history of ${queue}`
      : `Shortening the history of ${queue} to ${formatDurationText(historyMs)}`;
  return `${change} deletes ${formatRecords(count)} at once.`;
}

/** Counts the records that are at least `ageMs` old, oldest first. It stops once it exceeds `COUNTED_RECORDS_MAX`. */
async function countOlderRecords(
  reader: ClusterReader,
  queue: string,
  ageMs: number,
): Promise<number> {
  const request = { queue, state: "finished", bodyBytes: 0 };
  const [newest] = (await reader.peekMessages({ ...request, limit: 1 })).messages;
  // The time of the newest record corrects a local clock that is behind.
  const nowMs = Math.max(Date.now(), Number(newest?.finished?.finishedAtMs ?? 0));
  const pages = { ...request, sinceMs: 0n, limit: RELAXED_LIMITS.peekMessages.max };
  let count = 0;
  for (let cursor = ""; count <= COUNTED_RECORDS_MAX;) {
    const { messages, follow } = await reader.peekMessages({ ...pages, cursor });
    const older = messages.filter(
      ({ finished }) => ageMs === 0 || nowMs - Number(finished?.finishedAtMs) >= ageMs,
    );
    count += older.length;
    if (follow?.hasMore !== true || older.length < messages.length) break;
    cursor = follow.cursor;
  }
  return count;
}

function formatRecords(count: number | undefined): string {
  if (count === undefined) return "an unknown number of records";
  return count > COUNTED_RECORDS_MAX
    ? `more than ${formatCount(COUNTED_RECORDS_MAX)} records`
    : formatAmount(count, "record");
}
