/** The checks of `kqueuey doctor` that look for dead letters in all queues, and diagnose jobs that do not run. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient } from "@kqueuey/client";
import {
  BACKLOGS_EXAMINED_MAX,
  type Backlog,
  diagnoseBacklog,
  errorMessage,
  ownerOfManagedQueue,
  type QueueRankings,
  RANKED_QUEUES_SHOWN,
  rankBacklogs,
  rankQueues,
  scanBacklogs,
  scanStalledParents,
} from "@kqueuey/contract";
import { deadLetterCommandOf, diagnoseQueues } from "../cluster/queue-diagnoses.ts";
import { ignoreUnlessCancelled, sizeOf } from "../cluster/queue-stats.ts";
import { formatDeadLetters, type QueueRow } from "../render/dead-letters.ts";
import { formatShortDuration } from "../render/progress.ts";
import { formatCount } from "../render/table.ts";
import type { Diagnoses } from "../render/workers.ts";
import type { Finding } from "./finding.ts";

/** The pause between two pages of statistics, which leaves the leader time for its clients. */
const PAGE_PAUSE_MS = 200;

/** The result of checking the queues. */
export interface QueueCheck {
  readonly findings: readonly Finding[];
  readonly seesNoQueue: boolean;
  /** The first queues of each list. It is absent if no queue was listed. */
  readonly rankings?: QueueRankings<QueueRow>;
}

/** Checks the queues until `signal` is aborted. A check that cannot be completed is a note, not an error. */
export async function checkQueues(client: ClusterClient, signal: AbortSignal): Promise<QueueCheck> {
  let found: Backlog[] = [];
  const examined = new Map<string, string | undefined>();
  const notes: Finding[] = [];
  const rows = new Map<string, QueueRow>();
  const pages = scanBacklogs(async (request) => {
    const { queues } = await client.listQueueStats({ ...request, signal });
    for (const row of queues) rows.set(row.name, row);
    return queues.map((stats) => ({ queue: stats.name, ...stats }));
  });
  try {
    for await (const { backlogs, isLast } of pages) {
      found.push(...backlogs.filter(({ isPaused }) => !isPaused));
      // Each page is examined at once, so that a scan that runs out of time still has results.
      for (const backlog of mostUrgent(found)) {
        const { queue } = backlog;
        if (ownerOfManagedQueue(queue) !== undefined) continue;
        if (examined.has(queue) || diagnoseBacklog(backlog) !== "unconsumed") continue;
        examined.set(queue, await deadLetterCommandOf(client, queue, signal));
      }
      if (!isLast) await sleep(PAGE_PAUSE_MS, undefined, { signal });
    }
    // Jobs that fail quickly leave no old backlog, so the scan can miss their queues.
    const query = { sort: "failed", descending: true, signal } as const;
    const failing = await client.listQueueStats(query).catch(ignoreUnlessCancelled);
    for (const row of failing?.queues ?? []) rows.set(row.name, row);
    const stalled = await scanStalledParents(
      failing?.total.stalledParents ?? 0,
      async (request) => (await client.listQueueStats({ ...request, signal })).queues,
    );
    for (const row of stalled) rows.set(row.name, row);
    const others = [...rows.values()].filter(({ name }) => examined.get(name) === undefined);
    const diagnosed = await diagnoseQueues(client, others, signal);
    found = found.filter(
      (each) => diagnoseBacklog(each) !== "blocked" || !diagnosed.unblocked.has(each.queue),
    );
    notes.push(...notesOf(diagnosed));
  } catch (error) {
    const why = signal.aborted ? "the check timed out" : errorMessage(error);
    const what = `not all queues were checked: ${why}`;
    notes.push({ severity: "ok", where: "queues", what, next: "kqueuey top" });
  }
  const warned = found
    .map(({ queue }) => queue)
    .filter((queue) => (ownerOfManagedQueue(queue) ?? examined.get(queue)) !== undefined);
  const findings = [
    ...findingsOf(found, examined),
    ...notes,
    ...deadLetterNotes(rows.values(), warned),
  ];
  // A listing that has failed also has no rows, but it has a note.
  if (rows.size === 0) return { findings, seesNoQueue: notes.length === 0 };
  const { failures, oldest, withoutWorkers } = rankQueues([...rows.values()], warned);
  const rankings = {
    failures: failures.slice(0, RANKED_QUEUES_SHOWN),
    oldest: oldest.slice(0, RANKED_QUEUES_SHOWN),
    withoutWorkers: withoutWorkers.slice(0, RANKED_QUEUES_SHOWN),
  };
  return { findings, seesNoQueue: false, rankings };
}

/** For a caller that sees no queue, notes that its key is the reason if the nodes' metrics count any queues. */
export function checkHiddenQueues(metrics: string): readonly Finding[] {
  if (!/^kqueuey_queues [1-9]/m.test(metrics)) return [];
  const what = "the queues were not checked, because this access key cannot see them";
  const next =
    "use a key that also has the inspect right: kqueuey key create NAME --allow inspect,metrics";
  return [{ severity: "ok", where: "queues", what, next }];
}

/** Dead letters are a warning only once they are a minute old and nothing receives them. The others are notes. */
function deadLetterNotes(rows: Iterable<QueueRow>, warned: readonly string[]): readonly Finding[] {
  const note = { severity: "ok", where: "queues" } as const;
  const byStore = new Map<string, Finding>();
  for (const row of rows) {
    const owner = ownerOfManagedQueue(row.name);
    const [source, store, count = 0] =
      owner === undefined
        ? [row.name, row.deadLetterQueue, row.deadLetters]
        : [owner, row.name, sizeOf(row)];
    if (store === undefined || store === source || count === 0) continue;
    byStore.set(store, {
      ...note,
      ...describeDeadLetters(store, count, `kqueuey dlq list ${source}`),
    });
  }
  for (const store of warned) byStore.delete(store);
  const notes = [...byStore.values()].slice(0, BACKLOGS_EXAMINED_MAX);
  if (notes.length === byStore.size) return notes;
  const what = `more queues have dead letters: ${formatCount(byStore.size - notes.length)}`;
  return [...notes, { ...note, what, next: "kqueuey dlq list" }];
}

function describeDeadLetters(
  store: string,
  count: number,
  command: string,
): Pick<Finding, "what" | "next"> {
  const owner = ownerOfManagedQueue(store);
  const what = `${owner === undefined ? `${store} holds` : `${owner} has`} ${formatDeadLetters(count)}`;
  return { what, next: `check why they failed, then redrive them: ${command}` };
}

function mostUrgent(backlogs: readonly Backlog[]): readonly Backlog[] {
  return rankBacklogs(backlogs).slice(0, BACKLOGS_EXAMINED_MAX);
}

function findingsOf(
  backlogs: readonly Backlog[],
  deadLetterCommands: ReadonlyMap<string, string | undefined>,
): readonly Finding[] {
  const where = "queues";
  const warnings: Finding[] = [];
  let moreBlocked = 0;
  let moreDead = 0;
  for (const backlog of rankBacklogs(backlogs)) {
    const { queue, available, oldestMs } = backlog;
    const count = formatCount(available);
    const owner = ownerOfManagedQueue(queue);
    const command =
      owner === undefined ? deadLetterCommands.get(queue) : `kqueuey dlq list ${owner}`;
    if (command !== undefined && warnings.length >= BACKLOGS_EXAMINED_MAX) moreDead += 1;
    else if (command !== undefined) {
      warnings.push({
        severity: "warning",
        where,
        ...describeDeadLetters(queue, available, command),
      });
    } else if (diagnoseBacklog(backlog) !== "blocked") continue;
    else if (warnings.length >= BACKLOGS_EXAMINED_MAX) moreBlocked += 1;
    else {
      const age = formatShortDuration(Number(oldestMs));
      const what = `${queue} may have a blocked message group: ${count} available, the oldest message is ${age} old`;
      const next = `find the message that holds back its group: kqueuey message peek ${queue} --state all`;
      warnings.push({ severity: "warning", where, what, next });
    }
  }
  if (moreDead > 0) {
    const what = `more queues have dead letters: ${formatCount(moreDead)}`;
    warnings.push({ severity: "warning", where, what, next: "kqueuey dlq list" });
  }
  if (moreBlocked > 0) {
    const what = `more FIFO queues may have a blocked message group: ${formatCount(moreBlocked)}`;
    warnings.push({ severity: "warning", where, what, next: "kqueuey top --sort oldest" });
  }
  return warnings;
}

/** A diagnosis is a note, because the cluster works, and because workers may be stopped or limited on purpose. */
function notesOf({ diagnoses, unexamined }: Diagnoses): readonly Finding[] {
  const note = { severity: "ok", where: "queues" } as const;
  // A blocked group already has a warning.
  const notes = diagnoses
    .filter(({ kind }) => kind !== "blocked")
    .map((diagnosis) => {
      const { queue, cause, facts, next } = diagnosis;
      return { ...note, what: `${queue}: ${cause} (${facts})`, next, diagnosis };
    });
  if (unexamined === 0) return notes;
  const what = `queues that may have a problem, but were not examined: ${formatCount(unexamined)}`;
  return [
    ...notes,
    {
      ...note,
      what,
      next: "kqueuey top --search TEXT examines up to 50 queues, given the inspect right",
    },
  ];
}
