/** The job control attributes of a queue: their types, valid ranges and codec. They need feature level 5. */

import type { ByteReader, ByteWriter } from "@kqueuey/base";
import { KEY_BYTES } from "../keys.ts";
import {
  COST_RATE_COUNT_MAX,
  DELAY_MS_MAX,
  GROUP_OVERRIDES_MAX,
  LIMIT_COUNT_MAX,
  PAUSED_GROUPS_MAX,
  RATE_PERIOD_MS_MAX,
  RETRY_DELAY_MS_MAX,
} from "../limits.ts";
import { decodeResumes, encodeResumes, type GroupResumes } from "./group-resumes.ts";

/** Exponential backoff between the attempts of a message. */
export interface RetryPolicy {
  /** The delay after the first attempt. In a change, 0 removes the policy. */
  readonly initialMs: number;
  /** From `initialMs` to 30 days. */
  readonly maxMs: number;
  /** The growth per attempt: 100 to 10,000, where 200 doubles the delay. */
  readonly factorPercent: number;
  /** Each delay is shortened by up to this percentage: 0 to 100. */
  readonly jitterPercent: number;
}

/** At most `count` leases per `perMs`, and at most `burst` at once. A burst must refill within 365 days. */
export interface Rate {
  readonly count: number;
  readonly perMs: number;
  readonly burst: number;
  /** If set, `count` and `burst` count the costs of the leased messages. It needs feature level 11. */
  readonly unit?: "cost";
}

/** A limit on leases. */
export interface Limit {
  /** The maximum number of in-flight messages, or 0 for none. */
  readonly inFlight: number;
  readonly rate: Rate | undefined;
}

/** A message group that the attributes of its queue name. */
export interface NamedGroup {
  /** The message group id, stored for the API layer. */
  readonly group: string;
  /** The 16-byte hash of the message group id. */
  readonly key: Uint8Array;
}

/** The limit of one message group, which replaces `groupLimit`. */
export interface GroupOverride extends NamedGroup {
  readonly limit: Limit;
}

/**
 * A queue has only the fields that are turned on. In a change, an absent field stays as it is, and a field that is 0,
 * false, empty or without any limit is turned off.
 */
export interface JobAttributes {
  readonly retry?: RetryPolicy;
  readonly limit?: Limit;
  readonly groupLimit?: Limit;
  readonly groupOverrides?: readonly GroupOverride[];
  readonly maxMessages?: number;
  readonly deadLetterExpired?: boolean;
  readonly strictPriority?: boolean;
  /** How long the records of finished messages are kept. */
  readonly historyMs?: number;
  /** The message groups that get no leases. The API layer changes them only with `changeGroups`. */
  readonly pausedGroups?: readonly NamedGroup[];
  /** Only a remote queue has this field, which group 0 maintains and users never see. */
  readonly resumes?: GroupResumes;
}

/**
 * The feature level that introduced each field. A new field needs a level that no release has yet, because a node
 * accepts every entry of its own level. The order is that of the bits in the mask, so new fields go last.
 */
const FIELD_LEVELS: Readonly<Record<keyof JobAttributes, number>> = {
  retry: 5,
  limit: 5,
  groupLimit: 5,
  groupOverrides: 5,
  maxMessages: 5,
  deadLetterExpired: 5,
  strictPriority: 5,
  historyMs: 6,
  pausedGroups: 11,
  resumes: 11,
};
const FIELDS = Object.keys(FIELD_LEVELS) as readonly (keyof JobAttributes)[];
/** The level that introduced the mask itself. */
const MASK_LEVEL = 5;
const LONG_RATE_PERIOD_LEVEL = 6;
const COST_LEVEL = 11;
/** Added to the count of a rate in costs. */
const IN_COSTS = 0x8000_0000;
const GROUP_ID_LENGTH_MAX = 128;

/** Returns `current` with `changes` applied, or undefined if nothing is turned on. */
export function changeJobAttributes(
  current: JobAttributes | undefined,
  changes: JobAttributes | undefined,
): JobAttributes | undefined {
  const { retry, limit, groupLimit, groupOverrides, ...rest } = { ...current, ...changes };
  const { maxMessages = 0, deadLetterExpired, strictPriority, historyMs = 0, pausedGroups } = rest;
  const changed: JobAttributes = {
    ...(retry !== undefined && retry.initialMs > 0 && { retry }),
    ...(limit !== undefined && isLimiting(limit) && { limit }),
    ...(groupLimit !== undefined && isLimiting(groupLimit) && { groupLimit }),
    ...(groupOverrides !== undefined && groupOverrides.length > 0 && { groupOverrides }),
    ...(maxMessages > 0 && { maxMessages }),
    ...(deadLetterExpired === true && { deadLetterExpired }),
    ...(strictPriority === true && { strictPriority }),
    ...(historyMs > 0 && { historyMs }),
    ...(pausedGroups !== undefined && pausedGroups.length > 0 && { pausedGroups }),
    ...(rest.resumes !== undefined && { resumes: rest.resumes }),
  };
  return Object.keys(changed).length === 0 ? undefined : changed;
}

function isLimiting({ inFlight, rate }: Limit): boolean {
  return inFlight > 0 || rate !== undefined;
}

/** Whether two rates are equal, or both are absent. */
export function isSameRate(a: Rate | undefined, b: Rate | undefined): boolean {
  return (["count", "perMs", "burst", "unit"] as const).every((field) => a?.[field] === b?.[field]);
}

/** Whether the attributes limit the leases of the queue or of any message group. */
export function hasLimits(jobs: JobAttributes | undefined): boolean {
  return (jobs?.limit ?? jobs?.groupLimit ?? jobs?.groupOverrides) !== undefined;
}

/** Whether the attributes limit any message group. */
export function hasGroupLimits(jobs: JobAttributes | undefined): boolean {
  return (jobs?.groupLimit ?? jobs?.groupOverrides) !== undefined;
}

/** Returns the lowest feature level that can decode the attributes. A field counts even if it is turned off. */
export function jobAttributesLevel(jobs: JobAttributes): number {
  const levels = FIELDS.filter((name) => jobs[name] !== undefined).map(
    (name) => FIELD_LEVELS[name],
  );
  const { limit, groupLimit, groupOverrides = [] } = jobs;
  const limits = [limit, groupLimit, ...groupOverrides.map((override) => override.limit)];
  return Math.max(MASK_LEVEL, ...levels, ...limits.map((each) => rateLevel(each?.rate)));
}

/** The longest period of a rate limit below feature level 6: one day. */
const EARLIER_RATE_PERIOD_MS_MAX = 86_400_000;

function rateLevel(rate: Rate | undefined): number {
  if (rate?.unit !== undefined) return COST_LEVEL;
  return (rate?.perMs ?? 0) > EARLIER_RATE_PERIOD_MS_MAX ? LONG_RATE_PERIOD_LEVEL : MASK_LEVEL;
}

/** Appends job attributes. Ranges are checked only when they are decoded. */
export function encodeJobAttributes(writer: ByteWriter, jobs: JobAttributes): void {
  writer.varint(
    FIELDS.reduce((mask, name, bit) => (jobs[name] === undefined ? mask : mask | (1 << bit)), 0),
  );
  if (jobs.retry !== undefined) {
    writer.u32(jobs.retry.initialMs);
    writer.u32(jobs.retry.maxMs);
    writer.u16(jobs.retry.factorPercent);
    writer.u8(jobs.retry.jitterPercent);
  }
  if (jobs.limit !== undefined) encodeLimit(writer, jobs.limit);
  if (jobs.groupLimit !== undefined) encodeLimit(writer, jobs.groupLimit);
  if (jobs.groupOverrides !== undefined) writer.u16(jobs.groupOverrides.length);
  for (const override of jobs.groupOverrides ?? []) {
    encodeNamedGroup(writer, override);
    encodeLimit(writer, override.limit);
  }
  if (jobs.maxMessages !== undefined) writer.u32(jobs.maxMessages);
  if (jobs.deadLetterExpired !== undefined) writer.u8(Number(jobs.deadLetterExpired));
  if (jobs.strictPriority !== undefined) writer.u8(Number(jobs.strictPriority));
  if (jobs.historyMs !== undefined) writer.u32(jobs.historyMs);
  if (jobs.pausedGroups !== undefined) writer.u16(jobs.pausedGroups.length);
  for (const paused of jobs.pausedGroups ?? []) encodeNamedGroup(writer, paused);
  if (jobs.resumes !== undefined) encodeResumes(writer, jobs.resumes);
}

/** Appends the id and the key of a message group. */
export function encodeNamedGroup(writer: ByteWriter, { group, key }: NamedGroup): void {
  writer.text(group);
  writer.raw(key);
}

/** Appends a limit. */
export function encodeLimit(writer: ByteWriter, { inFlight, rate }: Limit): void {
  writer.u32(inFlight);
  writer.u32((rate?.count ?? 0) + (rate?.unit === undefined ? 0 : IN_COSTS));
  if (rate === undefined) return;
  writer.u32(rate.perMs);
  writer.u32(rate.burst);
}

/** Decodes the output of `encodeJobAttributes`. A value that is out of range fails the reader. */
export function decodeJobAttributes(reader: ByteReader): JobAttributes {
  const mask = reader.varint();
  if (mask >= 1 << FIELDS.length) reader.fail();
  const has = (name: keyof JobAttributes): boolean => (mask & (1 << FIELDS.indexOf(name))) !== 0;
  return {
    ...(has("retry") && { retry: decodeRetry(reader) }),
    ...(has("limit") && { limit: decodeLimit(reader) }),
    ...(has("groupLimit") && { groupLimit: decodeLimit(reader) }),
    ...(has("groupOverrides") && { groupOverrides: decodeOverrides(reader) }),
    ...(has("maxMessages") && { maxMessages: reader.u32() }),
    ...(has("deadLetterExpired") && { deadLetterExpired: decodeFlag(reader) }),
    ...(has("strictPriority") && { strictPriority: decodeFlag(reader) }),
    ...(has("historyMs") && { historyMs: reader.u32() }),
    ...(has("pausedGroups") && { pausedGroups: decodePausedGroups(reader) }),
    ...(has("resumes") && { resumes: decodeResumes(reader) }),
  };
}

/** Decodes a byte that must be 0 or 1. */
export function decodeFlag(reader: ByteReader): boolean {
  const byte = reader.u8();
  if (byte > 1) reader.fail();
  return byte === 1;
}

function decodeRetry(reader: ByteReader): RetryPolicy {
  const [initialMs, maxMs] = [reader.u32(), reader.u32()];
  const [factorPercent, jitterPercent] = [reader.u16(), reader.u8()];
  const isValid =
    maxMs >= initialMs &&
    maxMs <= RETRY_DELAY_MS_MAX &&
    factorPercent >= 100 &&
    factorPercent <= 10_000 &&
    jitterPercent <= 100;
  if (initialMs > 0 && !isValid) reader.fail();
  return { initialMs, maxMs, factorPercent, jitterPercent };
}

/** Decodes the output of `encodeLimit`. A value that is out of range fails the reader. */
export function decodeLimit(reader: ByteReader): Limit {
  const [inFlight, word] = [reader.u32(), reader.u32()];
  const isInCosts = word > IN_COSTS;
  const [count, max] = isInCosts ? [word - IN_COSTS, COST_RATE_COUNT_MAX] : [word, LIMIT_COUNT_MAX];
  if (inFlight > LIMIT_COUNT_MAX || count > max) reader.fail();
  if (count === 0) return { inFlight, rate: undefined };
  const [perMs, burst] = [reader.u32(), reader.u32()];
  if (perMs < 1 || perMs > RATE_PERIOD_MS_MAX) reader.fail();
  if (burst < 1 || burst > max || burst * perMs > DELAY_MS_MAX * count) reader.fail();
  return { inFlight, rate: { count, perMs, burst, ...(isInCosts && { unit: "cost" }) } };
}

function decodeOverrides(reader: ByteReader): GroupOverride[] {
  const count = reader.u16();
  if (count > GROUP_OVERRIDES_MAX) reader.fail();
  return Array.from({ length: reader.ok ? count : 0 }, () => ({
    ...decodeNamedGroup(reader),
    limit: decodeLimit(reader),
  }));
}

function decodePausedGroups(reader: ByteReader): NamedGroup[] {
  const count = reader.u16();
  if (count > PAUSED_GROUPS_MAX) reader.fail();
  return Array.from({ length: reader.ok ? count : 0 }, () => decodeNamedGroup(reader));
}

/** Decodes the output of `encodeNamedGroup`. An id that is too long fails the reader. */
export function decodeNamedGroup(reader: ByteReader): NamedGroup {
  const group = reader.text();
  if (group.length > GROUP_ID_LENGTH_MAX) reader.fail();
  return { group, key: Uint8Array.from(reader.raw(KEY_BYTES)) };
}
