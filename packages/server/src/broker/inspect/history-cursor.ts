/**
 * The cursor with which a caller follows a history. It has one position for each partition, because the clocks of their
 * leaders differ. Positions are replicated and no node remembers the caller, so a cursor is valid after any failover.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { FollowedPage } from "@kqueuey/queue";

/** A memory shortage can empty a sealed partition early, so a long period alone does not rule out a gap. */
const UNOBSERVED_MS_MAX = 60_000;

/** How far one partition has been read. */
interface Place {
  readonly position: number;
  /** When the partition's history was turned on or purged. */
  readonly startedAtMs: number;
}

/** A decoded cursor. */
export interface HistoryCursor {
  readonly queueId: number;
  /** The last time at which the caller had read every record. */
  readonly caughtUpAtMs: number;
  readonly places: ReadonlyMap<number, Place>;
}

/** What a partition has returned for the position `after`. */
export interface PartitionPage extends FollowedPage {
  readonly queueId: number;
  readonly after: number;
}

/** Decodes a cursor. Throws INVALID_ARGUMENT if it is malformed. */
export function parseCursor(text: string): HistoryCursor {
  const [head = [], ...rest] = text.split("_").map((part) => part.split(".").map(Number));
  const isValid = (numbers: readonly number[], length: number): boolean =>
    numbers.length === length && numbers.every((each) => Number.isSafeInteger(each) && each >= 0);
  if (!isValid(head, 2) || rest.length === 0 || !rest.every((each) => isValid(each, 3))) {
    const advice = "pass the cursor of the previous response, or an empty one to start";
    throw new KQueueyError("INVALID_ARGUMENT", `cursor is malformed: ${advice}`);
  }
  const [queueId = 0, caughtUpAtMs = 0] = head;
  const places = new Map(
    rest.map(([id = 0, position = 0, startedAtMs = 0]) => [id, { position, startedAtMs }]),
  );
  return { queueId, caughtUpAtMs, places };
}

/** Takes the oldest `limit` records of all partitions, and returns them with the cursor that follows them. */
export function advanceCursor(
  before: HistoryCursor | undefined,
  pages: readonly PartitionPage[],
  { queueId, limit, nowMs }: Readonly<Record<"queueId" | "limit" | "nowMs", number>>,
): Pick<FollowedPage, "records" | "hasMore"> & {
  readonly cursor: string;
  readonly hasGap: boolean;
} {
  const all = pages.flatMap(({ records }) => records);
  const taken = new Set(all.sort((one, other) => one.position - other.position).slice(0, limit));
  const hasMore = taken.size < all.length || pages.some((page) => page.hasMore);
  const places = pages.map((page) => {
    const position = page.records.findLast((each) => taken.has(each))?.position;
    return `${page.queueId}.${position ?? page.resumesAfter}.${page.startedAtMs}`;
  });
  const caughtUpAtMs = hasMore && before !== undefined ? before.caughtUpAtMs : Math.floor(nowMs);
  const hasGap =
    pages.some(({ resumesAfter, after }) => resumesAfter > after) ||
    (before !== undefined && (before.queueId !== queueId || mayHaveMissed(before, pages, nowMs)));
  const cursor = [`${queueId}.${caughtUpAtMs}`, ...places].join("_");
  return { records: [...taken], cursor, hasMore, hasGap };
}

/**
 * Finds the gaps that positions cannot show: a history that was started again, and a partition that was removed. A
 * partition stays until its records have expired, so a caller that has caught up within the period has read them all.
 */
function mayHaveMissed(
  cursor: HistoryCursor,
  pages: readonly PartitionPage[],
  nowMs: number,
): boolean {
  const safeMs = Math.min(UNOBSERVED_MS_MAX, ...pages.map(({ periodMs }) => periodMs));
  const starts = new Map(pages.map(({ queueId, startedAtMs }) => [queueId, startedAtMs]));
  return [...cursor.places].some(([id, { startedAtMs }]) =>
    starts.has(id) ? starts.get(id) !== startedAtMs : nowMs - cursor.caughtUpAtMs >= safeMs,
  );
}
