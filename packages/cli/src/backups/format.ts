/** Formats backup headers, summaries and sizes for output. */
import type { BackupHead, BackupSummary, CheckedBackup } from "@kqueuey/server";
import { formatCount, formatMessages, formatTime } from "../render/table.ts";

/** Bytes per mebibyte. */
export const MIB = 1_048_576;

/** The `--json` fields of a backup's header and damage. */
export function headToJson({
  madeAtMs,
  bytes,
  index,
  damage,
}: CheckedBackup): Record<string, unknown> {
  return { madeAt: formatTime(madeAtMs), bytes, index, ...damage };
}

/** The time and size of a backup, as a phrase. */
export function describeHead({ madeAtMs, bytes }: BackupHead): string {
  return `the state of ${formatTime(madeAtMs)}, ${formatMib(bytes)}`;
}

/** The contents and size of a backup in a repository, as a phrase. */
export function describeSummary({ messages, queues, bytes, addedBytes }: BackupSummary): string {
  const contents = `${formatMessages(messages)} in ${pluralize(queues, "queue")}`;
  return `${contents}, ${formatMib(bytes)}, of which ${formatMib(addedBytes)} are new`;
}

/** Formats a size in MiB, or in KiB if it is below 1 MiB. */
export function formatMib(bytes: number): string {
  if (bytes < MIB) return `${Math.ceil(bytes / 1_024)} KiB`;
  return `${(bytes / MIB).toFixed(1)} MiB`;
}

/** Formats a count with its noun: "1 queue", "2 queues". */
export function pluralize(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
}
