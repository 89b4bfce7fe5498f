/**
 * The job control attributes as options of `queue create` and `queue set`. The API replaces a limit or a retry policy
 * as a whole, while an option changes one part of it, so the options are merged into the queue's current attributes.
 */
import type { JobAttributeChanges, JobAttributes, Limit, RetryPolicy } from "@kqueuey/client";
import {
  type CountPerPeriod,
  JOB_LIMITS,
  JOB_SCALARS,
  mapScalars,
  parseRateText,
  rateWithDefaults,
} from "@kqueuey/contract";
import { type Command, InvalidArgumentError, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import {
  countParser,
  OFF,
  type OrOff,
  optionValueOf,
  orOff,
  parseDuration,
} from "../../args/values.ts";
import { escapeControls, formatCount } from "../../render/table.ts";
import { scalarIn, scalarOption } from "./scalar-options.ts";

/** The parsed options of the compound job attributes. `scalarIn` reads the others. */
export interface JobAttributeOptions {
  readonly rate?: OrOff<CountPerPeriod>;
  readonly burst?: number;
  readonly inFlight?: OrOff<number>;
  readonly groupRate?: OrOff<CountPerPeriod>;
  readonly groupBurst?: number;
  readonly groupInFlight?: OrOff<number>;
  readonly forGroup?: readonly string[];
  readonly removeOverride?: readonly string[];
  readonly removeAllOverrides?: boolean;
  readonly retryInitial?: OrOff<number>;
  readonly retryMax?: number;
  readonly retryFactor?: number;
  readonly retryJitter?: number;
}

/** The options of one limit. `prefix` is the part that their flags share. */
export interface LimitOptions {
  readonly prefix: string;
  readonly rate: OrOff<CountPerPeriod> | undefined;
  readonly burst: number | undefined;
  readonly inFlight: OrOff<number> | undefined;
}

const parseRate = orOff((text) => optionValueOf(parseRateText(text)));
// The client, which knows the unit of the rate, applies the lower limit of a rate of deliveries.
const parseBurst = countParser(JOB_LIMITS.costRateCount.min, JOB_LIMITS.costRateCount.max);
// A limit of 0 reads like "deliver nothing", but means "no limit" in the API, so it must be written as off.
const parseInFlight = orOff(countParser(1, JOB_LIMITS.inFlight.max));

/** Adds the options that the command lacks. Those that only undo a setting are shown if the queue `isExisting`. */
export function addJobAttributeOptions(command: Command, isExisting: boolean): Command {
  const undoing = (flags: string, description: string): Option =>
    new Option(flags, description).hideHelp(!isExisting);
  const rows = JOB_SCALARS.filter(({ flag }) => command.options.every(({ long }) => long !== flag));
  addLimitOptions(command.optionsGroup("Limits across all workers (off removes a limit):"))
    .option("--group-rate <rate>", "like --rate, for each message group", parseRate)
    .option("--group-burst <count>", "like --burst, for each message group", parseBurst)
    .option("--group-in-flight <count>", "like --in-flight, for each message group", parseInFlight)
    .option(
      "--for-group <id>",
      "apply the --group-* options to this group alone, as an override; may be repeated",
      collect,
    )
    .addOption(
      undoing("--remove-override <id>", "remove a group's override; may be repeated").argParser(
        collect,
      ),
    )
    .addOption(undoing("--remove-all-overrides", "remove the overrides of all groups"));
  for (const row of rows) if (row.type === "count") command.addOption(scalarOption(row));
  command
    .optionsGroup("Retries, expiry, priorities and history:")
    .option(
      "--retry-initial <time>",
      "delay after the first failed attempt: up to 30d, or off for no retry policy",
      orOff(parseRetryDelay),
    )
    .option("--retry-max <time>", "longest delay: up to 30d (default: 1h)", parseRetryDelay)
    .option("--retry-factor <number>", "growth of the delay: 1 to 100 (default: 2)", parseFactor)
    .option(
      "--retry-jitter <percent>",
      "shorten each delay by up to this percentage (default: 20)",
      countParser(JOB_LIMITS.retryJitterPercent.min, JOB_LIMITS.retryJitterPercent.max),
    );
  for (const row of rows.filter((each) => each.type !== "count")) {
    command.addOption(scalarOption(row));
    if (row.type === "flag")
      command.addOption(undoing(row.flag.replace("--", "--no-"), row.helpOff));
  }
  return command.optionsGroup("Options:");
}

/** Adds `--rate`, `--burst` and `--in-flight`. */
export function addLimitOptions(command: Command): Command {
  return command
    .option(
      "--rate <rate>",
      "deliveries per period, such as 10/s or 1/30s, or costs, such as 90000cost/m",
      parseRate,
    )
    .option("--burst <count>", "deliveries or costs at once (default: 50 ms worth)", parseBurst)
    .option("--in-flight <count>", "messages being processed at a time", parseInFlight);
}

/** Returns whether the changes that the options ask for depend on the queue's current attributes. */
export function needsCurrentAttributes(options: JobAttributeOptions): boolean {
  const hasLimit = [limitOptionsOf(options), groupLimitOptionsOf(options)].some(isGiven);
  return hasLimit || hasRetryOptions(options) || options.removeOverride !== undefined;
}

/** Returns the attributes that the options change, given the current ones. Throws if the options contradict. */
export function jobChangesOf(
  options: JobAttributeOptions,
  current: JobAttributes,
): JobAttributeChanges {
  const { forGroup } = options;
  const [queue, group] = [limitOptionsOf(options), groupLimitOptionsOf(options)];
  if (forGroup !== undefined && !isGiven(group)) {
    throw new UsageError("--for-group requires --group-rate, --group-burst or --group-in-flight");
  }
  const changesOverrides =
    (forGroup ?? options.removeOverride ?? options.removeAllOverrides) !== undefined;
  return {
    ...(hasRetryOptions(options) ? { retry: mergeRetry(options, current.retry) } : {}),
    ...(isGiven(queue) ? { limit: nullIfEmpty(mergeLimit(queue, current.limit)) } : {}),
    ...(isGiven(group) && forGroup === undefined
      ? { groupLimit: nullIfEmpty(mergeLimit(group, current.groupLimit)) }
      : {}),
    ...(changesOverrides ? { groupOverrides: nullIfEmpty(mergeOverrides(options, current)) } : {}),
    ...mapScalars(JOB_SCALARS, (row) => scalarIn(options, row)),
  };
}

/** Returns a line for each burst that a new rate has kept, because it may be too large for a lower rate. */
export function describeKeptBursts(
  options: JobAttributeOptions,
  { limit, groupLimit, groupOverrides }: JobAttributeChanges,
): string {
  const group = groupLimitOptionsOf(options);
  const ofOverrides = (options.forGroup ?? []).map((id) =>
    describeKeptBurst(group, groupOverrides?.[id], ` for group ${escapeControls(id)}`),
  );
  return [
    describeKeptBurst(limitOptionsOf(options), limit),
    describeKeptBurst(group, groupLimit, " per group"),
    ...ofOverrides,
  ].join("");
}

/** Returns that line for one limit, or "" if its burst is the given one or the default. */
export function describeKeptBurst(
  given: LimitOptions,
  merged: Limit | null | undefined,
  owner = "",
): string {
  const kept = merged?.rate?.burst;
  if (given.rate === undefined || given.burst !== undefined || kept === undefined) return "";
  return `kept the burst of ${formatCount(kept)}${owner}; ${given.prefix}burst changes it\n`;
}

/** Returns the attributes that the options give a new queue. Only `attempts` is on by default, and needs its `off`. */
export function newJobAttributesOf(options: JobAttributeOptions): JobAttributes {
  const changes = Object.entries(jobChangesOf(options, {}));
  return Object.fromEntries(
    changes.filter(([name, value]) => name === "attempts" || Boolean(value)),
  );
}

/** Returns the options that `addLimitOptions` has added. */
export function limitOptionsOf({ rate, burst, inFlight }: JobAttributeOptions): LimitOptions {
  return { prefix: "--", rate, burst, inFlight };
}

/** Returns the `--group-*` options. */
export function groupLimitOptionsOf(options: JobAttributeOptions): LimitOptions {
  const { groupRate: rate, groupBurst: burst, groupInFlight: inFlight } = options;
  return { prefix: "--group-", rate, burst, inFlight };
}

/** Returns whether the options change a part of the limit. */
export function isGiven({ rate, burst, inFlight }: LimitOptions): boolean {
  return (rate ?? burst ?? inFlight) !== undefined;
}

function hasRetryOptions(options: JobAttributeOptions): boolean {
  const { retryInitial, retryMax, retryFactor, retryJitter } = options;
  return (retryInitial ?? retryMax ?? retryFactor ?? retryJitter) !== undefined;
}

/** Returns the limit with the parts that the options give. Throws if that leaves a burst without a rate. */
export function mergeLimit(options: LimitOptions, current: Limit = {}): Limit {
  const { prefix, rate = current.rate ?? OFF, inFlight = current.inFlight ?? OFF } = options;
  if (options.burst !== undefined && rate === OFF) {
    throw new UsageError(`${prefix}burst requires a rate, such as ${prefix}rate 10/s`);
  }
  const isSameUnit = rate !== OFF && (rate.unit === "cost") === (current.rate?.unit === "cost");
  const burst = options.burst ?? (isSameUnit ? chosenBurstOf(current) : undefined);
  return {
    ...(inFlight === OFF ? {} : { inFlight }),
    ...(rate === OFF ? {} : { rate: burst === undefined ? rate : { ...rate, burst } }),
  };
}

/** Returns the burst unless it is the default of its rate. That default could throttle or defeat a new rate. */
function chosenBurstOf({ rate }: Limit): number | undefined {
  const isDefault = rate && rate.burst === rateWithDefaults({ ...rate, burst: undefined }).burst;
  return isDefault === true ? undefined : rate?.burst;
}

function mergeRetry(
  options: JobAttributeOptions,
  current: RetryPolicy | undefined,
): RetryPolicy | null {
  const { retryMax, retryFactor, retryJitter } = options;
  const initialMs = options.retryInitial ?? current?.initialMs ?? OFF;
  if (initialMs === OFF) {
    if ((retryMax ?? retryFactor ?? retryJitter) === undefined) return null;
    throw new UsageError("a retry policy requires a first delay, such as --retry-initial 10s");
  }
  if (retryMax !== undefined && retryMax < initialMs) {
    throw new UsageError("--retry-max must not be shorter than --retry-initial");
  }
  const keptMaxMs = current?.maxMs === undefined ? undefined : Math.max(current.maxMs, initialMs);
  return {
    initialMs,
    maxMs: retryMax ?? keptMaxMs,
    factor: retryFactor ?? current?.factor,
    jitterPercent: retryJitter ?? current?.jitterPercent,
  };
}

/** A new override starts as a copy of the group limit, so that changing its rate does not lift its other limit. */
function mergeOverrides(
  options: JobAttributeOptions,
  current: JobAttributes,
): Readonly<Record<string, Limit>> {
  const kept = options.removeAllOverrides === true ? {} : (current.groupOverrides ?? {});
  const overrides = new Map(Object.entries(kept));
  for (const group of options.removeOverride ?? []) overrides.delete(group);
  for (const group of options.forGroup ?? []) {
    const before = overrides.get(group) ?? current.groupLimit;
    overrides.set(group, mergeLimit(groupLimitOptionsOf(options), before));
  }
  return Object.fromEntries(overrides);
}

function nullIfEmpty<T extends object>(value: T): T | null {
  return Object.keys(value).length === 0 ? null : value;
}

function collect(text: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, text];
}

function parseRetryDelay(text: string): number {
  const ms = parseDuration(text);
  if (ms >= 1 && ms <= JOB_LIMITS.retryDelayMs.max) return ms;
  throw new InvalidArgumentError("It must be from 1ms to 30d.");
}

function parseFactor(text: string): number {
  const { min, max } = JOB_LIMITS.retryFactor;
  const factor = /^\d+(\.\d\d?)?$/.test(text.trim()) ? Number(text) : Number.NaN;
  if (factor >= min && factor <= max) return factor;
  throw new InvalidArgumentError(`It must be from ${min} to ${max}, with at most two decimals.`);
}
