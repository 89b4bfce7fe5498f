/** Formats the tables and values of the reference, and puts the generated sections into a page. */

/** The cells of a table's body. */
export type Rows = readonly (readonly string[])[];

const SIZE_UNITS = [
  ["GiB", 2 ** 30],
  ["MiB", 2 ** 20],
  ["KiB", 2 ** 10],
] as const;

const DURATION_UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1_000],
] as const;

/** Returns a Markdown table. */
export function table(head: readonly string[], rows: Rows): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

/** Formats a text as inline code. */
export function code(text: string): string {
  return `\`${text}\``;
}

/** Formats names as a comma-separated list of inline code. */
export function codeList(names: readonly string[]): string {
  return names.map(code).join(", ");
}

/** Formats a number with thousands separators. */
export function count(value: number): string {
  return value.toLocaleString("en-US");
}

/** Formats a size in the largest unit that divides it. */
export function size(bytes: number): string {
  const unit = SIZE_UNITS.find(([, each]) => bytes > 0 && bytes % each === 0);
  return unit === undefined ? `${count(bytes)} bytes` : `${count(bytes / unit[1])} ${unit[0]}`;
}

/** Formats a duration in the largest unit that it reaches. It rounds down, so that a stated maximum is valid. */
export function duration(ms: number): string {
  const unit = DURATION_UNITS.find(([, each]) => ms >= each);
  if (unit === undefined) return `${ms} ms`;
  const value = Math.floor((ms * 10) / unit[1]) / 10;
  return `${value} ${unit[0]}${value === 1 ? "" : "s"}`;
}

/** Returns a function that puts each section between the two marker comments that have its name. */
export function withSections(sections: Readonly<Record<string, string>>): (page: string) => string {
  return (page) =>
    Object.entries(sections).reduce((text, [name, section]) => {
      const [begin, end] = [`<!-- ${name}: written by npm run docs -->`, `<!-- end of ${name} -->`];
      const [from, to] = [text.indexOf(begin), text.indexOf(end)];
      if (from < 0 || to < from) throw new Error(`a page lacks the markers ${begin} and ${end}`);
      return `${text.slice(0, from)}${begin}\n\n${section}\n\n${text.slice(to)}`;
    }, page);
}
