/**
 * Parses cron expressions with croner. The forms that other schedulers accept and croner does not, such as `0/5`, `22-6`
 * and `MONDAY`, are first rewritten as lists of numbers.
 */
import { CronPattern } from "croner";

/** A parsed expression. */
export interface CronSyntax {
  readonly pattern: CronPattern;
  /** Whether the hour field starts with a wildcard. */
  readonly followsRealTime: boolean;
  /** Whether one of the two day fields starts with a wildcard, with or without a step. */
  readonly hasWildcardDay: boolean;
}

interface Field {
  readonly min: number;
  readonly max: number;
  /** The names of the values from `min` on. */
  readonly names?: readonly string[];
}

const MONTHS =
  "january february march april may june july august september october november december";
const WEEKDAYS = "sunday monday tuesday wednesday thursday friday saturday";
const WEEKDAY: Field = { min: 0, max: 6, names: WEEKDAYS.split(" ") };
/** Second, minute, hour, day of month, month and day of week. */
const FIELDS: readonly Field[] = [
  { min: 0, max: 59 },
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: MONTHS.split(" ") },
  WEEKDAY,
];
const CRON_CHARACTERS = /^[A-Za-z0-9*?,/#@+ \t-]*$/;
const WILDCARD = /^[*?]/;

/** Parses an expression. Throws if it is malformed. */
export function parseCron(cron: string): CronSyntax {
  const fields = fieldsOf(cron.trim());
  const original = CRON_CHARACTERS.test(cron) ? parseAsWritten(fields) : undefined;
  const pattern = original ?? new CronPattern(rewrite(fields));
  // The pattern's own text has the fields for which a nickname stands.
  const [hours = "", days = "", , weekdays = ""] = pattern.pattern.split(" ").slice(-4);
  return {
    pattern,
    followsRealTime: WILDCARD.test(hours),
    hasWildcardDay: WILDCARD.test(days) || WILDCARD.test(weekdays),
  };
}

function fieldsOf(text: string): readonly string[] {
  if (!CRON_CHARACTERS.test(text))
    throw new TypeError("it contains a character that cron does not use");
  const fields = text.split(/\s+/);
  if (fields.length === 5 || (fields.length === 1 && text.includes("@"))) return fields;
  if (fields.length !== 6) throw new TypeError("it does not have five or six fields");
  // Amazon EventBridge also has six fields, and requires a question mark in one of these positions.
  if (fields[2] === "?" || fields[4] === "?")
    throw new TypeError("its last field seems to be a year, which is not supported");
  return fields;
}

function parseAsWritten(fields: readonly string[]): CronPattern | undefined {
  try {
    return new CronPattern(fields.join(" "), undefined, { mode: "5-part" });
  } catch {
    return undefined;
  }
}

function rewrite(fields: readonly string[]): string {
  return FIELDS.slice(-fields.length)
    .map((field, at) =>
      (fields[at] ?? "")
        .replace(/(?<![\w/#])[a-z]{3,}\b/gi, (name) => numberOfName(name, field))
        .replace(/[^+,]+/g, (item) => expand(item, field)),
    )
    .join(" ");
}

function numberOfName(name: string, { min, names = [] }: Field): string {
  const index = names.findIndex((each) => each.startsWith(name.toLowerCase()));
  return index < 0 ? name : String(min + index);
}

/** Lists the values of a step without an end, or of a range that wraps around. Any other item stays as it is. */
function expand(item: string, field: Field): string {
  const [, start, end, stride] = /^(\d+)(?:-(\d+))?(?:\/(\d+))?$/.exec(item) ?? [];
  const { min, max } = field;
  const [first, last, step] = [Number(start), Number(end ?? max), Number(stride ?? 1)];
  const size = max - min + 1;
  const isOpenOrWrapped = end === undefined ? stride !== undefined : first > last;
  if (!isOpenOrWrapped) return item;
  // Sunday is both 0 and 7.
  if (
    Math.min(first, last) < min ||
    first > (field === WEEKDAY ? 7 : max) ||
    step < 1 ||
    step > size
  )
    throw new RangeError(`${item} is out of range`);
  const length = Math.floor(((last - first + size) % size) / step) + 1;
  return Array.from({ length }, (_, at) => min + ((first - min + at * step) % size)).join(",");
}
