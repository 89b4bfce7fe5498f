/** Formats tables, name-value lists, durations, sizes and counts for the terminal. */
import { escapeDisplayControls, formatCount, formatDurationText } from "@kqueuey/contract";

/** A table column. It is as wide as its widest cell. */
export interface Column {
  readonly title: string;
  readonly align?: "left" | "right";
}

/** Renders a heading and one line per row. Control characters in cells are escaped. */
export function renderTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
): string {
  const cells = rows.map((row) => row.map(escapeControls));
  const widths = columns.map((column, index) =>
    cells.reduce((width, row) => Math.max(width, row[index]?.length ?? 0), column.title.length),
  );
  const line = (row: readonly string[]): string =>
    columns
      .map((column, index) => {
        const cell = row[index] ?? "";
        const width = widths[index] ?? 0;
        return column.align === "right" ? cell.padStart(width) : cell.padEnd(width);
      })
      .join("  ")
      .trimEnd();
  const titles = columns.map((column) => column.title.toUpperCase());
  return `${[line(titles), ...cells.map(line)].join("\n")}\n`;
}

/** Renders aligned names and values, one pair per line. */
export function renderPairs(pairs: readonly (readonly [name: string, value: string])[]): string {
  const width = Math.max(...pairs.map(([name]) => escapeControls(name).length));
  return pairs
    .map(([name, value]) => `${escapeControls(name).padEnd(width)}  ${escapeControls(value)}\n`)
    .join("");
}

/** Escapes control characters, so that untrusted text stays on one line and cannot manipulate the terminal. */
export function escapeControls(text: string): string {
  return escapeDisplayControls(
    text.replace(/\p{Cc}/gu, (character) => JSON.stringify(character).slice(1, -1)),
  );
}

/** Formats a duration in the largest unit that divides it: 90s, 4d, 1500ms. */
export function formatDuration(ms: number): string {
  return formatDurationText(ms);
}

/** Formats a size in the largest unit that divides it: 1MiB, 1000B. */
export function formatBytes(bytes: number): string {
  if (bytes > 0 && bytes % 1_048_576 === 0) return `${bytes / 1_048_576}MiB`;
  if (bytes > 0 && bytes % 1_024 === 0) return `${bytes / 1_024}KiB`;
  return `${bytes}B`;
}

export { formatCount };

/** Formats a message count: "1 message", "1,234 messages". */
export function formatMessages(count: number): string {
  return `${formatCount(count)} ${count === 1 ? "message" : "messages"}`;
}

/** Formats a timestamp as ISO 8601: 2026-01-31T12:00:00.000Z. */
export function formatTime(ms: number): string {
  return new Date(ms).toISOString();
}
