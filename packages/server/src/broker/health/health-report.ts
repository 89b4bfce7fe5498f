/**
 * Turns a health check into the bounded report for one caller. A restricted key gets only the queues that it may see,
 * and for a queue that it may not inspect, only the verdict that the statistics support.
 */
import {
  type Finding,
  formatCount,
  formatNames,
  formatShortDuration,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import type { Host } from "../../host/host-port.ts";
import { forEachInBatches } from "../batches.ts";
import { withoutHiddenLetters } from "../dead-letters/statistics.ts";
import type { QueueAccess, QueueFinding, QueueHealth, QueueHealthQuery } from "../health-api.ts";
import { diagnoseBacklog } from "./backlog.ts";
import {
  countHeldLetters,
  countMessages,
  type DiagnosedStats,
  LONG_MS,
  type QueueDiagnosis,
  RECENT_MS,
} from "./diagnosis-facts.ts";
import { diagnoseQueue, mayNeedDiagnosis, needsWorkerList, urgencyOf } from "./queue-diagnosis.ts";
import { rankQueues } from "./queue-rankings.ts";

/** The verdict on one queue. */
export interface JudgedQueue {
  readonly stats: DiagnosedStats;
  readonly countedMs: number | undefined;
  /** The results of all rules that apply. */
  readonly diagnoses: readonly QueueDiagnosis[];
  /** False if the rules have lacked the queue's workers or messages. */
  readonly isExamined: boolean;
}

/** The result of a check, which does not depend on any caller. */
export interface HealthCheck {
  readonly queues: readonly JudgedQueue[];
  /** The queues without statistics. */
  readonly unavailable: readonly string[];
  readonly examinedCount: number;
}

/** The number of findings of each sort in a report. */
const FINDINGS_MAX = 50;
/** The age of a message is known only to the second. */
const AGE_PRECISION_MS = 1_000;

/** The reasons why the health of a queue can be unknown, each with the next step. */
const UNKNOWN = {
  unavailable: ["their leader does not respond", "kqueuey cluster status"],
  unexamined: ["their workers were not examined in time", "kqueuey queue show QUEUE"],
  denied: [
    "this access key may not inspect their workers",
    "use a key that also has the inspect right",
  ],
  failover: ["their leader has changed within the last minute", "check again in a minute"],
} as const;
type UnknownReason = keyof typeof UNKNOWN;

/** Builds the report. */
export async function reportHealth(
  host: Host,
  check: HealthCheck,
  query: QueueHealthQuery,
  access: QueueAccess | undefined,
): Promise<QueueHealth> {
  const search = query.search.toLowerCase();
  const isSelected = (queue: string): boolean =>
    queue.toLowerCase().includes(search) && access?.sees(queue) !== false;
  const unavailable = check.unavailable.filter(isSelected);
  const unknown = new Map<UnknownReason, string[]>([["unavailable", withoutManaged(unavailable)]]);
  const notable: JudgedQueue[] = [];
  let queueCount = unavailable.filter((queue) => !isManaged(queue)).length;
  // The period stays unknown if the report covers no queue, or if a queue does not report one.
  let countedMs = Number.POSITIVE_INFINITY;
  await forEachInBatches(host, check.queues, (judged) => {
    const { queue } = judged.stats;
    if (!isSelected(queue)) return;
    if (!isManaged(queue)) queueCount += 1;
    countedMs = Math.min(countedMs, judged.countedMs ?? Number.NaN);
    if (!isNotable(judged.stats)) return;
    const isDenied = access?.mayInspect(queue) === false;
    const visible = access === undefined ? judged : restrict(judged, access, isDenied);
    notable.push(visible);
    const reason = unknownReasonOf(visible, isDenied);
    if (reason === undefined) return;
    if (!unknown.has(reason)) unknown.set(reason, []);
    unknown.get(reason)?.push(queue);
  });
  const diagnosed = notable.filter(({ diagnoses }) => diagnoses.length > 0).sort(byUrgency);
  const stores = notable.filter(({ stats }) => countHeldLetters(stats) > 0).sort(byNeglect);
  const { findings, omitted } = selectFindings(diagnosed, stores);
  const allUnknown = [...unknown.values()].flat();
  return {
    findings,
    notes: [...omitted, ...[...unknown].flatMap(([reason, queues]) => unknownNote(reason, queues))],
    queueCount,
    diagnosedCount: diagnosed.length,
    attentionCount: diagnosed.filter(
      ({ diagnoses: [first] }) => !first?.isExpected && first?.kind !== "blocked",
    ).length,
    unknownCount: allUnknown.length,
    countedMs: Number.isFinite(countedMs) ? countedMs : undefined,
    ...rankQueues(notable.map(({ stats }) => stats)),
    ...(query.listsKinds && { queuesByKind: listKinds(diagnosed, stores, allUnknown) }),
  };
}

function isManaged(queue: string): boolean {
  return ownerOfManagedQueue(queue) !== undefined;
}

/** A managed queue is named only if its owner is not. */
function withoutManaged(queues: readonly string[]): string[] {
  const all = new Set(queues);
  return queues.filter((queue) => !all.has(ownerOfManagedQueue(queue) ?? ""));
}

/** Whether a finding or a ranking can name the queue. */
function isNotable(stats: DiagnosedStats): boolean {
  return (
    countMessages(stats) + stats.failedPerSecond + (stats.recentFailures ?? 0) > 0 ||
    mayNeedDiagnosis(stats)
  );
}

/** Removes what a restricted key may not learn: the sizes of other queues, and if `isDenied` the workers and groups. */
function restrict(judged: JudgedQueue, { sees }: QueueAccess, isDenied: boolean): JudgedQueue {
  const stats = withoutHiddenLetters(judged.stats, sees);
  if (!isDenied) return { ...judged, stats };
  const { pausedBacklog } = stats;
  const shown = {
    ...stats,
    ...(pausedBacklog && { pausedBacklog: { ...pausedBacklog, groupIds: [] } }),
  };
  const isExamined = !needsWorkerList(stats);
  return { ...judged, stats: shown, diagnoses: diagnoseQueue(shown), isExamined };
}

/** A queue without a diagnosis is healthy only if the rules had all their evidence. */
function unknownReasonOf(judged: JudgedQueue, isDenied: boolean): UnknownReason | undefined {
  const { stats, diagnoses, isExamined } = judged;
  if (diagnoses.some(({ kind }) => kind !== "paused_groups")) return undefined;
  if (!isExamined) return isDenied ? "denied" : "unexamined";
  const { ledMs = LONG_MS, oldestMs, isDeadLetterQueue, isAuditQueue } = stats;
  const hasInheritedJobs = ledMs < LONG_MS && oldestMs > ledMs + AGE_PRECISION_MS;
  return hasInheritedJobs && mayNeedDiagnosis(stats) && !isDeadLetterQueue && !isAuditQueue
    ? "failover"
    : undefined;
}

function unknownNote(reason: UnknownReason, queues: readonly string[]): readonly Finding[] {
  if (queues.length === 0) return [];
  const [why, next] = UNKNOWN[reason];
  const what = `the health of some queues is unknown, because ${why}: ${formatNames(queues)}`;
  return [{ kind: "unknown", severity: "ok", subject: "", what, next, evidenceMs: 0 }];
}

function byUrgency(a: JudgedQueue, b: JudgedQueue): number {
  const rankOf = ({ stats, diagnoses: [first] }: JudgedQueue): number =>
    first?.isExpected ? -1 : urgencyOf(stats);
  return rankOf(b) - rankOf(a) || bySize(a, b);
}

/** Dead letters are a warning only once they are a minute old and nothing receives them. */
function isNeglected({ stats }: JudgedQueue): boolean {
  return diagnoseBacklog(stats) === "unconsumed";
}

function byNeglect(a: JudgedQueue, b: JudgedQueue): number {
  return Number(isNeglected(b)) - Number(isNeglected(a)) || bySize(a, b);
}

function bySize({ stats: a }: JudgedQueue, { stats: b }: JudgedQueue): number {
  return b.available - a.available || (a.queue < b.queue ? -1 : 1);
}

/** A blocked group is a warning, so it is reported even if its queue has another diagnosis or none that is listed. */
function selectFindings(
  diagnosed: readonly JudgedQueue[],
  stores: readonly JudgedQueue[],
): { readonly findings: readonly QueueFinding[]; readonly omitted: readonly Finding[] } {
  const listed = diagnosed.slice(0, FINDINGS_MAX);
  const blocked = diagnosed.filter(({ diagnoses }, at) =>
    diagnoses.slice(at < FINDINGS_MAX ? 1 : 0).some(({ kind }) => kind === "blocked"),
  );
  const count = (all: readonly unknown[], what: string, next: string): readonly Finding[] => {
    if (all.length <= FINDINGS_MAX) return [];
    const text = `${what}: ${formatCount(all.length - FINDINGS_MAX)}`;
    return [{ kind: "omitted", severity: "ok", subject: "", what: text, next, evidenceMs: 0 }];
  };
  return {
    findings: [
      ...listed.flatMap(diagnosisFinding),
      ...blocked.slice(0, FINDINGS_MAX).map(({ stats }) => blockedFinding(stats)),
      ...stores.slice(0, FINDINGS_MAX).map(deadLetterFinding),
    ],
    omitted: [
      ...count(diagnosed, "more queues have a diagnosis", "kqueuey top --search TEXT"),
      ...count(
        blocked,
        "more FIFO queues may have a blocked message group",
        "kqueuey top --sort oldest",
      ),
      ...count(stores, "more queues have dead letters", "kqueuey dlq list"),
    ],
  };
}

/** A diagnosis is a note, because the cluster works, and because workers may be stopped or limited on purpose. */
function diagnosisFinding({ stats, diagnoses: [first] }: JudgedQueue): readonly QueueFinding[] {
  if (first === undefined) return [];
  if (first.kind === "blocked") return [{ ...first, ...blockedFinding(stats) }];
  const what = `${stats.queue}: ${first.cause} (${first.facts})`;
  return [{ ...first, severity: "ok", what, ...subjectOf(stats) }];
}

function blockedFinding(stats: DiagnosedStats): QueueFinding {
  const { queue, available, oldestMs } = stats;
  return {
    kind: "blocked",
    severity: "warning",
    what: `${queue} may have a blocked message group: ${formatCount(available)} available, the oldest message is ${formatShortDuration(oldestMs)} old`,
    next: `find the message that holds back its group: kqueuey message peek ${queue} --state all`,
    ...subjectOf(stats),
  };
}

function deadLetterFinding(judged: JudgedQueue): QueueFinding {
  const { stats } = judged;
  const owner = ownerOfManagedQueue(stats.queue);
  const count = countHeldLetters(stats);
  const bound = stats.heldDeadLetters === undefined ? " up to" : "";
  const holder = owner === undefined ? `${stats.queue} holds${bound}` : `${owner} has`;
  const command = `kqueuey dlq list ${owner ?? `--store ${stats.queue}`}`;
  return {
    kind: "dead_letters",
    severity: isNeglected(judged) ? "warning" : "ok",
    what: `${holder} ${formatCount(count)} dead ${count === 1 ? "letter" : "letters"}`,
    next: `check why they failed, then redrive them: ${command}`,
    ...subjectOf(stats),
  };
}

function subjectOf({ queue, ledMs = 0 }: DiagnosedStats): Pick<Finding, "subject" | "evidenceMs"> {
  return { subject: queue, evidenceMs: Math.min(ledMs, RECENT_MS) };
}

function listKinds(
  diagnosed: readonly JudgedQueue[],
  stores: readonly JudgedQueue[],
  unknown: string[],
): Record<string, string[]> {
  const lists: Record<string, string[]> = {
    dead_letters: stores.map(({ stats }) => stats.queue),
    unknown,
  };
  for (const { stats, diagnoses } of diagnosed) {
    const kinds = diagnoses.filter(({ isExpected }) => !isExpected).map(({ kind }) => kind);
    for (const kind of new Set(kinds)) {
      lists[kind] ??= [];
      lists[kind].push(stats.queue);
    }
  }
  return lists;
}
