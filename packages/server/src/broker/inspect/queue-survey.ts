/**
 * Reads the statistics of every queue for the health checks. Unlike a listing, a survey succeeds while a data group is
 * unavailable, and names the queues that it has missed.
 */
import type { GroupId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import { forEachInBatches } from "../batches.ts";
import { withDeadline } from "../calls/deadline.ts";
import { holdersOf } from "../calls/holders.ts";
import { type LetterTally, readTallies, withLetterCounts } from "../dead-letters/statistics.ts";
import { readSources } from "../dead-letters/store-counts.ts";
import type { QueueStats } from "../inspect-api.ts";
import {
  askLeader,
  type GroupPage,
  mergePages,
  QUEUES_PER_REQUEST,
  type QueueStatsDeps,
  sizeOf,
  toPage,
} from "./queue-stats.ts";

/** How far back a leader's knowledge reaches. A node of release 2.0.0 reports neither period. */
interface Observation {
  /** For how long it has seen the workers. */
  readonly ledMs: number | undefined;
  /** For how long it has counted the recent failures. */
  readonly countedMs: number | undefined;
}

/** The statistics of a queue, with the shortest periods among the leaders of its partitions. */
export interface ObservedStats extends Observation {
  readonly stats: QueueStats;
  /** Undefined if a leader has not counted the queue's messages by source. */
  readonly tally: LetterTally | undefined;
}

/** The result of a survey. */
export interface QueueSurvey {
  readonly queues: readonly ObservedStats[];
  /** The queues that have messages in a group that has not responded. */
  readonly unavailable: readonly string[];
}

interface GroupSurvey extends Observation {
  readonly page: GroupPage;
  readonly dataGroups: readonly GroupId[];
}

/** A leader counts as unavailable after this time, which outlasts a failover. */
const RESPONSE_MS_MAX = 3_000;

/** Surveys these queues, or all queues if `names` is empty. Rejects if group 0, which lists them, is unavailable. */
export async function surveyQueues(
  deps: QueueStatsDeps,
  host: Host,
  names: readonly string[],
): Promise<QueueSurvey> {
  const { engine, directory } = deps.calls;
  const groupsOf = (queue: string): readonly GroupId[] => {
    const location = directory.findLocal(queue);
    return location === undefined ? [] : holdersOf(location).map(({ group }) => group);
  };
  const first = await surveyGroup(deps, host, METADATA_GROUP, names);
  if (first === undefined) {
    const text = "the leader has not reported the statistics of the queues: try again shortly";
    throw new KQueueyError("UNAVAILABLE", text);
  }
  const dataGroups = first.dataGroups.filter(
    (group) => names.length === 0 || names.flatMap(groupsOf).includes(group),
  );
  const others = await Promise.all(
    dataGroups.map((group) => surveyGroup(deps, host, group, names)),
  );
  const silent = dataGroups.filter((_, at) => others[at] === undefined);
  const unavailable = new Set<string>();
  if (silent.length > 0) {
    const all = { prefix: "", after: "", limit: Number.POSITIVE_INFINITY };
    const catalogue = engine.replica(METADATA_GROUP)?.machine;
    const wanted = names.length > 0 ? names : (catalogue?.list(all) ?? []).map(({ name }) => name);
    await forEachInBatches(host, wanted, (queue) => {
      if (groupsOf(queue).some((group) => silent.includes(group))) unavailable.add(queue);
    });
  }
  const surveys = [first, ...others.filter((survey) => survey !== undefined)];
  return { queues: await combine(deps, host, surveys, unavailable), unavailable: [...unavailable] };
}

/** Returns undefined if the group's leader does not respond. */
async function surveyGroup(
  deps: QueueStatsDeps,
  host: Host,
  group: GroupId,
  names: readonly string[],
): Promise<GroupSurvey | undefined> {
  const order = { sort: "name", descending: false, limit: QUEUES_PER_REQUEST } as const;
  // A queue that is created between two requests shifts the order, so a queue may be returned twice.
  const queues = new Map<string, QueueStats>();
  for (let offset = 0; ; offset += QUEUES_PER_REQUEST) {
    const query = { kind: "stats", search: "", names, offset, ...order } as const;
    const result = await withDeadline(host, RESPONSE_MS_MAX, (signal) =>
      askLeader(deps.calls.engine, group, query, signal),
    );
    if (result === undefined) return undefined;
    const page = toPage(deps, group, result);
    for (const stats of page.queues) queues.set(stats.queue, stats);
    if (offset + QUEUES_PER_REQUEST < page.found) continue;
    const { ledMs, countedMs } = result.activity ?? {};
    const dataGroups = result.details?.dataGroups ?? [];
    return { page: { ...page, queues: [...queues.values()] }, dataGroups, ledMs, countedMs };
  }
}

/** Adds up the partitions of each available queue, and adds the counts of dead letters. */
async function combine(
  deps: QueueStatsDeps,
  host: Host,
  surveys: readonly GroupSurvey[],
  unavailable: ReadonlySet<string>,
): Promise<readonly ObservedStats[]> {
  const observations = new Map<string, Observation>();
  for (const survey of surveys) {
    await forEachInBatches(
      host,
      [...survey.page.queues, ...survey.page.partitions],
      ({ queue }) => {
        const known = observations.get(queue);
        observations.set(queue, known === undefined ? survey : shorterOf(known, survey));
      },
    );
  }
  const pages = surveys.map(({ page }) => page);
  const queues = mergePages(deps, pages).queues.filter(({ queue }) => !unavailable.has(queue));
  const sizes = new Map<string, number>();
  await forEachInBatches(host, queues, (stats) => sizes.set(stats.queue, sizeOf(stats)));
  const tallies = await readTallies(deps.calls, sizes, (holders) =>
    withDeadline(host, RESPONSE_MS_MAX, (signal) =>
      readSources(deps.calls.engine, holders, signal),
    ),
  );
  const observed: ObservedStats[] = [];
  await forEachInBatches(host, queues, (stats) => {
    const { ledMs, countedMs } = observations.get(stats.queue) ?? {};
    const tally = tallies.get(stats.queue);
    observed.push({ stats: withLetterCounts(stats, sizes, tallies), tally, ledMs, countedMs });
  });
  return observed;
}

function shorterOf(one: Observation, other: Observation): Observation {
  const least = (a: number | undefined, b: number | undefined): number | undefined =>
    a === undefined || b === undefined ? undefined : Math.min(a, b);
  return { ledMs: least(one.ledMs, other.ledMs), countedMs: least(one.countedMs, other.countedMs) };
}
