/** Converts rate and concurrency limits to and from the text that the console shows and accepts. */
import {
  formatRateText,
  JOB_LIMITS,
  parseRateText,
  rangeWhenOn,
  rateLimitsOf,
  rateWithDefaults,
} from "@kqueuey/contract";
import { wholeNumberOf } from "../components/form.tsx";
import { count } from "../text/format.ts";

/** At most `count` deliveries, or units of cost, per `perMs`. A `burst` of 0 selects the default. */
export interface RateValue {
  readonly count: number;
  readonly perMs: number;
  readonly burst: number;
  readonly unit?: string | undefined;
}

/** A limit on deliveries. An `inFlight` of 0 does not limit the concurrency. */
export interface LimitValue {
  readonly inFlight: number;
  readonly rate?: RateValue;
}

/** The parts of a limit as the user types them. An empty part is not set. */
export interface LimitTexts {
  readonly rate: string;
  readonly burst: string;
  readonly inFlight: string;
}

/** A limit as the cluster reports it. */
export interface ReportedLimit {
  readonly inFlight: number;
  readonly rate?: RateValue | undefined;
}

/** Says how to type a rate and its unit. */
export const RATE_HINT =
  "Write a rate as 10/s, or as 90000cost/m to count the costs of the messages.";

/** Describes a limit: `10/s, bursts of 20, 5 in flight`. */
export function describeLimit(limit: ReportedLimit): string {
  const { rate, burst, inFlight } = textsOf(limit);
  const hasOwnBurst = burst !== "" && limit.rate && limit.rate.burst !== defaultBurst(limit.rate);
  const parts = [rate, hasOwnBurst && `bursts of ${burst}`, inFlight && `${inFlight} in flight`];
  return parts.filter(Boolean).join(", ") || "no limit";
}

/** Returns the parts of a limit for editing. Even a default burst is filled in, so that it outlasts a new rate. */
export function textsOf(limit: ReportedLimit | undefined): LimitTexts {
  const { rate, inFlight = 0 } = limit ?? {};
  return {
    rate: rate === undefined ? "" : formatRateText(rate),
    burst: rate?.burst ? count(rate.burst) : "",
    inFlight: inFlight === 0 ? "" : count(inFlight),
  };
}

function defaultBurst(rate: RateValue): number {
  return rateWithDefaults({ ...rate, burst: 0 }).burst;
}

/** Returns the limit that the user typed, or an error message. */
export function parseLimit(texts: LimitTexts): LimitValue | string {
  const range = rangeWhenOn(JOB_LIMITS.inFlight);
  const inFlight = wholeNumberOf(texts.inFlight, "The in-flight limit", range) ?? 0;
  if (typeof inFlight === "string") return inFlight;
  if (texts.rate.trim() === "")
    return texts.burst.trim() === "" ? { inFlight } : "A burst needs a rate.";
  const parsed = parseRateText(texts.rate);
  if (!parsed.ok) return `The rate ${parsed.reason}.`;
  const { unit, ...rate } = parsed.value;
  const burst = wholeNumberOf(texts.burst, "The burst", rateLimitsOf(unit).burst) ?? 0;
  if (typeof burst === "string") return burst;
  return { inFlight, rate: { ...rate, burst, ...(unit && { unit }) } };
}

/** Returns one line per group, ordered by id: `acme rate=10/s in-flight=5`. */
export function overridesText(groups: Readonly<Record<string, ReportedLimit>>): string {
  const lines = Object.entries(groups).map(([group, limit]) => {
    const { rate, burst, inFlight } = textsOf(limit);
    const parts = [
      rate && `rate=${rate}`,
      burst && `burst=${burst}`,
      inFlight && `in-flight=${inFlight}`,
    ];
    return `${quoteGroup(group)} ${parts.filter((part) => part !== "").join(" ") || "unlimited"}`;
  });
  return lines.toSorted().join("\n");
}

/** Writes a group id as a JSON string if it would otherwise not be read back as it is. */
function quoteGroup(group: string): string {
  return /^"|\s/.test(group) ? JSON.stringify(group) : group;
}

/** A line starts with a group id, which is either a JSON string or the text before the first setting. */
const OVERRIDE = /^(?:("(?:[^"\\\p{Cc}]|\\["\\])*")|(\S.*?))(?:\s+((?:[\w-]+=|unlimited$).*))?$/u;

/** Parses the format of `overridesText`. Returns the limits by group id, or an error message. */
export function parseOverrides(text: string): Record<string, LimitValue> | string {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const { max } = JOB_LIMITS.groupOverrides;
  if (lines.length > max) return `At most ${count(max)} groups can have their own limit.`;
  const groups = new Map<string, LimitValue>();
  for (const line of lines) {
    const [, quoted, plain = "", settings = ""] = OVERRIDE.exec(line.trim()) ?? [];
    const group = quoted === undefined ? plain : String(JSON.parse(quoted));
    const limit = parseOverride(settings.split(/\s+/));
    if (typeof limit === "string") return `Group ${group}: ${limit}`;
    if (groups.has(group)) return `Group ${group} is listed twice.`;
    groups.set(group, limit);
  }
  return Object.fromEntries(groups);
}

function parseOverride(words: readonly string[]): LimitValue | string {
  if (words.join() === "unlimited") return { inFlight: 0 };
  const usage = "Write rate=10/s, burst=20 or in-flight=5 after the id, each once, or unlimited.";
  const values = new Map<string, string>();
  for (const word of words) {
    const [, name, value] = /^(rate|burst|in-flight)=(.+)$/.exec(word) ?? [];
    if (name === undefined || value === undefined || values.has(name)) return usage;
    values.set(name, value);
  }
  if (values.size === 0) return usage;
  const textOf = (name: string): string => values.get(name) ?? "";
  return parseLimit({
    rate: textOf("rate"),
    burst: textOf("burst"),
    inFlight: textOf("in-flight"),
  });
}
