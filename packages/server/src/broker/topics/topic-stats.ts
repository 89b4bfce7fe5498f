/**
 * Reads the statistics of topics from their data groups, and adds up their partitions. A topic has no statistics unless
 * all its partitions respond in time, because a partial sum would look like a shrinking backlog.
 */
import type { GroupId } from "@kqueuey/base";
import { addCounterRows, type Subscription, TOPIC_ROW, type TopicEntry } from "@kqueuey/queue";
import type { NodeEngine, TopicReport, TopicRow, TopicSelection } from "@kqueuey/replica";
import { TOPIC_SELECTIONS_MAX } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import { forEachInBatches } from "../batches.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { CopyStats, TopicStats } from "../topic-api.ts";

/** A query ends with the selection that takes it past this many rows, which bounds its reply and its work. */
const ROWS_PER_QUERY = 2_000;

/** The row of a subscription that has had no message yet. */
export const EMPTY_ROW: TopicRow = {
  id: TOPIC_ROW,
  published: 0,
  filtered: 0,
  delivered: 0,
  deadLettered: 0,
  dropped: 0,
  discarded: 0,
  lastDropAtMs: 0,
  waiting: 0,
  waitingBytes: 0,
  oldestAgeMs: 0,
  isFull: false,
  publishedRate: 0,
  deliveredRate: 0,
};

/** A topic, and the subscriptions whose rows are wanted besides its totals. */
export interface WantedRows {
  readonly topic: TopicEntry;
  readonly subscriptions: readonly Subscription[];
}

/** The rows of one topic by their ids, or undefined if a partition has not responded. */
export type TopicRows = ReadonlyMap<number, TopicRow> | undefined;

interface Query {
  readonly group: GroupId;
  readonly selections: TopicSelection[];
  rows: number;
}

/** Returns the rows of each of these distinct topics. Each query is cancelled after `waitMs`. */
export async function readTopicRows(
  host: Host,
  engine: Pick<NodeEngine, "call" | "cancel">,
  wanted: readonly WantedRows[],
  waitMs: number,
): Promise<readonly TopicRows[]> {
  const reports = new Map<number, TopicReport>();
  const ask = ({ group, selections }: Query): Promise<boolean> =>
    new Promise((resolve) => {
      const request = { kind: "inspect", query: { kind: "topics", selections } } as const;
      const handle = engine.call(group, request, (reply) => {
        if (reply.kind === "inspected" && reply.result.kind === "topics")
          for (const report of reply.result.reports) reports.set(report.queueId, report);
        resolve(reply.kind === "inspected");
      });
      host.after(waitMs, () => {
        engine.cancel(handle);
        resolve(false);
      });
    });
  // Each group gets one query at a time, because its leader would answer all waiting queries in one run.
  const askInTurn = async (queries: readonly Query[]): Promise<void> => {
    for (const query of queries) if (!(await ask(query))) return;
  };
  await Promise.all(Array.from(await planQueries(host, wanted), askInTurn));
  const rows: TopicRows[] = [];
  await forEachInBatches(host, wanted, ({ topic }) => rows.push(mergeReports(topic, reports)));
  return rows;
}

/** Returns the queries for each group. */
async function planQueries(
  host: Host,
  wanted: readonly WantedRows[],
): Promise<Iterable<readonly Query[]>> {
  const byGroup = new Map<GroupId, Query[]>();
  await forEachInBatches(host, wanted, ({ topic, subscriptions: selected }) => {
    const subscriptions = selected.map(({ id }) => id);
    for (const { group, queueId } of countedHolders(topic)) {
      const queries = byGroup.get(group) ?? [];
      byGroup.set(group, queries);
      let query = queries.at(-1);
      if (query === undefined || isFull(query)) {
        query = { group, selections: [], rows: 0 };
        queries.push(query);
      }
      query.selections.push({ queueId, subscriptions });
      // The leader reads the rows of all subscriptions, even if it returns only some.
      query.rows += 1 + topic.subscriptions.length + topic.draining.length;
    }
  });
  return byGroup.values();
}

function isFull({ rows, selections }: Query): boolean {
  return rows >= ROWS_PER_QUERY || selections.length >= TOPIC_SELECTIONS_MAX;
}

function countedHolders({ entry, archive }: TopicEntry): readonly Holder[] {
  return holdersOf(entry).filter(({ queueId }) => !archive.partitions.includes(queueId));
}

function mergeReports(topic: TopicEntry, reports: ReadonlyMap<number, TopicReport>): TopicRows {
  const rows = new Map(topic.archive.rows.map((row) => [row.id, { ...EMPTY_ROW, ...row }]));
  for (const { queueId } of countedHolders(topic)) {
    const report = reports.get(queueId);
    if (report === undefined) return undefined;
    for (const row of report.rows) {
      const known = rows.get(row.id);
      rows.set(row.id, known === undefined ? row : addRows(row, known));
    }
  }
  return rows;
}

/** Combines two rows. The result has the id of the first. */
function addRows(one: TopicRow, other: TopicRow): TopicRow {
  return {
    discarded: one.discarded + other.discarded,
    waiting: one.waiting + other.waiting,
    waitingBytes: one.waitingBytes + other.waitingBytes,
    oldestAgeMs: Math.max(one.oldestAgeMs, other.oldestAgeMs),
    isFull: one.isFull || other.isFull,
    publishedRate: one.publishedRate + other.publishedRate,
    deliveredRate: one.deliveredRate + other.deliveredRate,
    ...addCounterRows(one, other),
  };
}

/** Returns the `stats` member of a topic's description, or nothing if the topic has no statistics. */
export function topicStatsOf(rows: TopicRows): { readonly stats?: TopicStats } {
  const row = rows?.get(TOPIC_ROW);
  if (row === undefined) return {};
  const publishedPerSecond = row.publishedRate / 1_000;
  return { stats: { published: row.published, publishedPerSecond, ...copyStatsOf(row) } };
}

/** Converts the part of a row that topics and subscriptions share. */
export function copyStatsOf(row: TopicRow): CopyStats {
  return {
    backlog: { count: row.waiting, bytes: row.waitingBytes, oldestAgeMs: row.oldestAgeMs },
    delivered: row.delivered,
    deadLettered: row.deadLettered,
    dropped: row.dropped,
    lastDropAtMs: row.lastDropAtMs === 0 ? undefined : row.lastDropAtMs,
    deliveredPerSecond: row.deliveredRate / 1_000,
  };
}
