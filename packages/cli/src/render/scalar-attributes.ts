/** Renders the scalar rows of the attribute table. */
import type { QueueAttributes } from "@kqueuey/client";
import type { AttributeName, ScalarAttribute } from "@kqueuey/contract";
import { formatBytes, formatCount, formatDuration } from "./table.ts";

const FORMATS: Readonly<Record<ScalarAttribute["type"], (value: number) => string>> = {
  duration: formatDuration,
  size: formatBytes,
  count: formatCount,
  flag: () => "yes",
};

/** The labels that differ from those of the table. Scripts read them in the output of `apply --json`. */
const LABELS: Partial<Record<AttributeName, string>> = {
  maxMessages: "maximum messages",
  deadLetterExpired: "expired messages",
  strictPriority: "strict priority",
};

/** Returns the label and the formatted value of each row, except for the attributes that are off. */
export function scalarPairs(
  rows: readonly ScalarAttribute[],
  attributes: QueueAttributes,
): readonly (readonly [name: string, value: string])[] {
  return rows
    .filter((row) => row.within === undefined || (attributes[row.name] ?? row.off) !== row.off)
    .map((row) => [LABELS[row.name] ?? row.label.toLowerCase(), formatValue(row, attributes)]);
}

function formatValue({ name, type }: ScalarAttribute, attributes: QueueAttributes): string {
  if (name === "retentionMs" && attributes[name] === 0) return "off";
  if (name !== "deadLetterExpired") return FORMATS[type](Number(attributes[name]));
  return attributes.deadLetter === undefined
    ? "deleted until the queue has a dead-letter queue"
    : "dead-lettered";
}
