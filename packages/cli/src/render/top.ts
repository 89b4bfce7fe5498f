/** Renders one frame of `kqueuey top`. */
import type { ClusterStatus, QueueStatsSort } from "@kqueuey/client";
import { dataGroupsOf, describeGroup, formatNames, isMoving, showsGroups } from "@kqueuey/contract";
import { formatDeadLetterCounts, formatDeadLetters, type OwnerPage } from "./dead-letters.ts";
import { type Diagnoses, diagnosisLines } from "./diagnoses.ts";
import { formatShortDuration } from "./progress.ts";
import { formatRole } from "./role.ts";
import { escapeControls, formatCount, renderTable } from "./table.ts";

/** The data of one frame. */
export interface TopView {
  readonly status: ClusterStatus;
  readonly stats: OwnerPage;
  readonly sort: QueueStatsSort;
  readonly diagnosed?: Diagnoses;
  /** Set if the last refresh failed: the age of the data and the error. */
  readonly stale?: { readonly forMs: number; readonly why: string } | undefined;
}

/** The size of the terminal in characters. */
export interface ScreenSize {
  readonly rows: number;
  readonly columns: number;
}

/** The sort order that each key selects. */
export const SORT_KEYS: Readonly<Record<string, QueueStatsSort>> = {
  a: "available",
  f: "in_flight",
  d: "delayed",
  o: "oldest",
  s: "sent",
  r: "received",
  n: "name",
};

/** The number of lines that the summary, table headings, blank lines and footer take up. */
const OTHER_LINES = 9;
/** The maximum number of lines about groups, so that the queues stay on the screen. */
const GROUP_LINES_MAX = 3;

/** Renders the view. With a `size`, the output is cut to fit the terminal. */
export function renderTop(view: TopView, size: ScreenSize | undefined): string {
  const { status, stats, sort } = view;
  const groupLines = groupLinesOf(status);
  const notes = view.diagnosed === undefined ? [] : notesOf(view.diagnosed, size);
  const usedLines = OTHER_LINES + notes.length + status.nodes.length + groupLines.length;
  const queueRows = size === undefined ? undefined : size.rows - usedLines;
  const queues = stats.queues.slice(
    0,
    queueRows === undefined ? undefined : Math.max(1, queueRows),
  );
  const hidden = stats.found - queues.length;
  const lines = [
    ...notes,
    headOf(status),
    ...totalsOf(stats),
    "",
    ...linesOf(renderNodes(status)),
    ...groupLines,
    "",
    ...linesOf(renderQueues(queues)),
    ...(hidden > 0 && size === undefined ? [`and ${formatCount(hidden)} more queues`] : []),
    ...footOf(view, size),
  ];
  if (size === undefined) return `${lines.join("\n")}\n`;
  return lines.map((line) => line.slice(0, size.columns)).join("\n");

  function footOf({ stale }: TopView, of: ScreenSize | undefined): readonly string[] {
    if (stale !== undefined) {
      return ["", `no update for ${formatShortDuration(stale.forMs)}: ${stale.why}; trying again`];
    }
    if (of === undefined) return [];
    const keys = Object.entries(SORT_KEYS).map(([key, name]) => `${key} ${name.replace("_", " ")}`);
    return ["", `by ${sort.replace("_", " ")} · ${keys.join("  ")}  q quit`];
  }
}

/** Returns the lines of the diagnoses. On a terminal, they are wrapped and take up at most a third of the rows. */
function notesOf({ diagnoses, notes }: Diagnoses, size: ScreenSize | undefined): readonly string[] {
  const lines: string[] = [];
  const row = new RegExp(size === undefined ? ".+" : `.{1,${Math.max(1, size.columns)}}`, "gs");
  for (const [at, diagnosis] of diagnoses.entries()) {
    const added = diagnosisLines(diagnosis.queue, diagnosis).flatMap(
      (line) => line.match(row) ?? [],
    );
    if (size !== undefined && lines.length + added.length > size.rows / 3) {
      lines.push(
        `see kqueuey doctor about ${formatNames(diagnoses.slice(at).map(({ queue }) => queue))}`,
      );
      break;
    }
    lines.push(...added);
  }
  lines.push(...notes.map(escapeControls));
  return lines.length === 0 ? lines : [...lines, ""];
}

function headOf({ clusterId, leader, nodes }: ClusterStatus): string {
  const healthy = nodes.filter((node) => node.healthy).length;
  const leaderText = leader === undefined ? "NO LEADER" : `node ${leader} is the leader`;
  return `cluster ${clusterId}: ${leaderText}, ${healthy} of ${nodes.length} nodes healthy`;
}

function totalsOf({ total, queueCount }: OwnerPage): readonly string[] {
  const { available, inFlight, delayed, oldestMs, receivesWaiting, deadLetters = 0 } = total;
  const dead = deadLetters === 0 ? "" : `; ${formatDeadLetters(deadLetters)}`;
  const rates = [total.sentPerSecond, total.receivedPerSecond, total.deletedPerSecond];
  const [sent = "", received = "", deleted = ""] = rates.map(formatRate);
  const oldest = oldestMs === 0 ? "" : `, the oldest ${formatShortDuration(oldestMs)} old`;
  return [
    `${formatCount(queueCount)} ${queueCount === 1 ? "queue" : "queues"}: ${formatCount(available)} messages available, ${formatCount(inFlight)} in flight, ${formatCount(delayed)} delayed${oldest}${dead}`,
    `per second: ${sent} sent, ${received} received, ${deleted} deleted; ${formatCount(receivesWaiting)} receives waiting`,
  ];
}

/** Describes the groups that have no leader or are moving, in that order. */
function groupLinesOf(status: ClusterStatus): readonly string[] {
  const groups = dataGroupsOf(status).filter(({ isFounding }) => !isFounding);
  const lines = [
    ...groups.filter(({ leader }) => leader === undefined),
    ...groups.filter((group) => group.leader !== undefined && isMoving(group)),
  ].map((group) => `group ${group.id}: ${describeGroup(group)}`);
  if (lines.length <= GROUP_LINES_MAX) return lines;
  const shown = lines.slice(0, GROUP_LINES_MAX - 1);
  return [...shown, `and ${lines.length - shown.length} more groups: see kqueuey cluster status`];
}

function renderNodes(status: ClusterStatus): string {
  const { nodes } = status;
  const groups = showsGroups(status) ? dataGroupsOf(status) : undefined;
  const placementOf = (node: number): readonly string[] =>
    groups === undefined
      ? []
      : [
          groups.filter(({ leader }) => leader === node),
          groups.filter(({ replicas }) => replicas.includes(node)),
        ].map((some) => some.map(({ id }) => id).join(" ") || "none");
  const newest = Math.max(0, ...nodes.map(({ appliedIndex }) => appliedIndex));
  return renderTable(
    [
      { title: "node", align: "right" },
      { title: "role" },
      { title: "behind", align: "right" },
      { title: "healthy" },
      ...(groups === undefined ? [] : [{ title: "leads groups" }, { title: "holds groups" }]),
      { title: "conditions" },
    ],
    nodes.map(({ id, role, appliedIndex, healthy, conditions }) => [
      String(id),
      formatRole({ role, healthy }),
      healthy ? formatCount(newest - appliedIndex) : "?",
      healthy ? "yes" : "NO",
      ...placementOf(id),
      conditions.join(" ") || "none",
    ]),
  );
}

function renderQueues(queues: OwnerPage["queues"]): string {
  const showsDead = queues.some(({ deadLetterCounts }) => (deadLetterCounts?.size ?? 0) > 0);
  const right = (title: string): { title: string; align: "right" } => ({ title, align: "right" });
  return renderTable(
    [
      { title: "queue" },
      ...["available", "in flight", "delayed"].map(right),
      ...(showsDead ? [right("dead letters")] : []),
      ...["oldest", "sent/s", "received/s"].map(right),
      { title: "" },
    ],
    queues.map((queue) => [
      queue.name,
      formatCount(queue.available),
      formatCount(queue.inFlight),
      formatCount(queue.delayed),
      ...(showsDead ? [formatDeadLetterCounts(queue.deadLetterCounts)] : []),
      queue.oldestMs === 0 ? "" : formatShortDuration(queue.oldestMs),
      formatRate(queue.sentPerSecond),
      formatRate(queue.receivedPerSecond),
      queue.isPaused ? "paused" : "",
    ]),
  );
}

/** Formats a rate, with one decimal if it is below 10. */
function formatRate(rate: number): string {
  return rate > 0 && rate < 10 ? rate.toFixed(1) : formatCount(rate);
}

function linesOf(text: string): readonly string[] {
  return text.trimEnd().split("\n");
}
