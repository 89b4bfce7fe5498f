/** Renders the records in a queue's history. */
import type { PeekedMessage, PeekedPage } from "@kqueuey/client";
import { formatShortDuration } from "./progress.ts";
import { escapeControls, formatCount, formatTime, renderPairs, renderTable } from "./table.ts";

type Preview = (message: PeekedMessage) => string;

/** Renders a page of records, and says how far back the history reaches. */
export function renderFinished(
  { messages, queue, history, nextAfter }: PeekedPage,
  preview: Preview,
): string {
  const reach = history === undefined ? "" : `the history of ${queue} ${describeReach(history)}\n`;
  if (messages.length === 0) return `${reach}no finished messages\n`;
  const titles = [
    "message id",
    "outcome",
    "finished",
    "waited",
    "ran",
    "attempts",
    "worker",
    "body",
  ];
  const table = renderTable(
    titles.map((title) => ({ title })),
    messages.map((message) => {
      const { outcome = "", finishedAtMs = 0, waitMs, runMs, worker = "" } = message.finished ?? {};
      const times = [
        `${formatShortDuration(Date.now() - finishedAtMs)} ago`,
        formatElapsed(waitMs),
        formatElapsed(runMs),
      ];
      return [
        message.id,
        outcome,
        ...times,
        [formatCount(message.attempts), ...remarksOn(message)].join(", "),
        worker,
        preview(message),
      ];
    }),
  );
  const more =
    nextAfter === undefined
      ? ""
      : `\nthere are older records: continue with --after ${nextAfter}\n`;
  return `${reach}\n${table}${more}`;
}

/** Says how far back a history is complete, to continue the sentence "The history ...". */
export function describeReach({ sinceMs, evicted }: NonNullable<PeekedPage["history"]>): string {
  const age = formatShortDuration(Math.max(0, Date.now() - sinceMs));
  const lost =
    evicted === 0 ? "" : `; ${formatCount(evicted)} older records were evicted at its size limit`;
  return `reaches back to ${formatTime(sinceMs)} (${age} ago)${lost}`;
}

/** Renders a record as one line that needs no heading. */
export function renderFinishedLine(message: PeekedMessage, preview: Preview): string {
  const { outcome = "", finishedAtMs = 0, runMs, worker = "" } = message.finished ?? {};
  const cells = [
    formatTime(finishedAtMs),
    message.id,
    outcome.padEnd("cancelled".length),
    message.attempts === 0 ? "" : `attempt ${message.attempts}`,
    remarksOn(message).join(", "),
    runMs === undefined ? "" : `ran ${formatElapsed(runMs)}`,
    worker,
    preview(message),
    outcome === "done" || message.lastError === undefined ? "" : `error: ${message.lastError}`,
  ];
  return `${escapeControls(cells.filter((cell) => cell !== "").join("  "))}\n`;
}

/** Renders the record of one message, if it has one. */
export function renderRecord(record: PeekedMessage | undefined, preview: Preview): string {
  if (record?.finished === undefined) return "";
  const { outcome, finishedAtMs, waitMs, runMs, worker = "" } = record.finished;
  const pairs = [
    ["outcome", outcome],
    ["finished", formatTime(finishedAtMs)],
    ["waited", formatElapsed(waitMs)],
    ["ran", formatElapsed(runMs)],
    ["worker", worker],
    ["key", record.deduplicationId ?? ""],
    ["group", record.groupId ?? ""],
    ["body", preview(record)],
  ] as const;
  return `\n${renderPairs(pairs.filter(([, value]) => value !== ""))}`;
}

/** Lists what the number of attempts does not say about a message's runs. */
function remarksOn({ finished, job }: PeekedMessage): string[] {
  const { outcome, wasRunning, postponements, interruptions } = finished ?? {};
  const counted = (count: number | undefined, verb: string): string[] =>
    count === undefined ? [] : [`${verb} ${count === 1 ? "once" : `${count} times`}`];
  return [
    ...(job?.attempts[0]?.isBeforeRedrive ? ["after a redrive"] : []),
    ...(wasRunning ? [`${outcome} while running`] : []),
    ...counted(postponements, "postponed"),
    ...counted(interruptions, "interrupted"),
  ];
}

function formatElapsed(ms: number | undefined): string {
  if (ms === undefined) return "";
  if (ms < 1_000) return `${ms}ms`;
  return ms < 60_000 ? `${(ms / 1_000).toFixed(1)}s` : formatShortDuration(ms);
}
