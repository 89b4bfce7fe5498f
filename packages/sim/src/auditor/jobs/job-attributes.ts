/** Decodes the job attributes of a queue for the auditor, independently of the state machine's decoders. */
import { type ByteReader, toHex } from "@kqueuey/base";

/** Exponential backoff. An initial delay of 0 turns it off. */
export interface RetryPolicy {
  readonly initialMs: number;
  readonly maxMs: number;
  readonly factorPercent: number;
  readonly jitterPercent: number;
}

/** At most `count` leases per `perMs`, and at most `burst` at once. */
export interface Rate {
  readonly count: number;
  readonly perMs: number;
  readonly burst: number;
  /** If true, the rate counts the costs of the leased messages instead. */
  readonly isInCosts: boolean;
}

/** A limit on leases. `inFlight` is infinity if only the rate is limited. */
export interface Limit {
  readonly inFlight: number;
  readonly rate: Rate | undefined;
}

/** The latest resumes that group 0 has sent to a queue or partition, by the versions of the queue that they made. */
export interface Resumes {
  readonly forgottenUpTo: number;
  /** By the hash of the message group id, oldest first. */
  readonly versions: ReadonlyMap<string, number>;
}

/** The job attributes of a queue. */
export interface JobAttributes {
  readonly retry: RetryPolicy | undefined;
  readonly limit: Limit;
  readonly groupLimit: Limit;
  /** The limits that replace `groupLimit`, by the hash of the message group id. */
  readonly groupOverrides: ReadonlyMap<string, Limit>;
  /** The hashes of the ids of the paused message groups. */
  readonly pausedGroups: ReadonlySet<string>;
  readonly resumes: Resumes;
  readonly maxMessages: number;
  readonly deadLetterExpired: boolean;
  readonly strictPriority: boolean;
  readonly historyMs: number;
}

const NO_LIMIT: Limit = { inFlight: Number.POSITIVE_INFINITY, rate: undefined };
const KEY_BYTES = 16;
/** Added to the count of a rate in costs. */
const IN_COSTS = 0x8000_0000;

/** The attributes of a queue that uses no job feature. */
export const NO_JOB_ATTRIBUTES: JobAttributes = {
  retry: undefined,
  limit: NO_LIMIT,
  groupLimit: NO_LIMIT,
  groupOverrides: new Map(),
  pausedGroups: new Set(),
  resumes: { forgottenUpTo: 0, versions: new Map() },
  maxMessages: Number.POSITIVE_INFINITY,
  deadLetterExpired: false,
  strictPriority: false,
  historyMs: 0,
};

/** Returns the limit of a message group. Messages without a group have none. */
export function limitOfGroup(attributes: JobAttributes, group: string): Limit {
  return group === "" ? NO_LIMIT : (attributes.groupOverrides.get(group) ?? attributes.groupLimit);
}

/** Whether any message group has a limit or an override. */
export function limitsGroups({ groupLimit, groupOverrides }: JobAttributes): boolean {
  return (
    Number.isFinite(groupLimit.inFlight) || groupLimit.rate !== undefined || groupOverrides.size > 0
  );
}

/** Decodes the job attributes that a command sets. */
export function readJobAttributes(reader: ByteReader): Partial<JobAttributes> {
  const mask = reader.varint();
  const has = (bit: number): boolean => (mask & (1 << bit)) !== 0;
  return {
    ...(has(0) && { retry: readRetryPolicy(reader) }),
    ...(has(1) && { limit: readLimit(reader) }),
    ...(has(2) && { groupLimit: readLimit(reader) }),
    ...(has(3) && { groupOverrides: readOverrides(reader) }),
    ...(has(4) && { maxMessages: readMaximum(reader) }),
    ...(has(5) && { deadLetterExpired: reader.u8() === 1 }),
    ...(has(6) && { strictPriority: reader.u8() === 1 }),
    ...(has(7) && { historyMs: reader.u32() }),
    ...(has(8) && {
      pausedGroups: new Set(Array.from({ length: reader.u16() }, () => readGroupKey(reader))),
    }),
    ...(has(9) && { resumes: readResumes(reader) }),
  };
}

function readResumes(reader: ByteReader): Resumes {
  const forgottenUpTo = reader.u48();
  const read = (): [string, number] => [toHex(reader.raw(KEY_BYTES)), reader.u48()];
  return { forgottenUpTo, versions: new Map(Array.from({ length: reader.u16() }, read)) };
}

/** Skips the id of a message group, and returns its hash in hex. */
export function readGroupKey(reader: ByteReader): string {
  reader.text();
  return toHex(reader.raw(KEY_BYTES));
}

function readRetryPolicy(reader: ByteReader): RetryPolicy | undefined {
  const [initialMs, maxMs] = [reader.u32(), reader.u32()];
  const policy = { initialMs, maxMs, factorPercent: reader.u16(), jitterPercent: reader.u8() };
  return initialMs === 0 ? undefined : policy;
}

/** Decodes a limit. */
export function readLimit(reader: ByteReader): Limit {
  const [inFlight, word] = [readMaximum(reader), reader.u32()];
  if (word === 0) return { inFlight, rate: undefined };
  const [count, perMs, burst] = [word % IN_COSTS, reader.u32(), reader.u32()];
  return { inFlight, rate: { count, perMs, burst, isInCosts: word > IN_COSTS } };
}

function readMaximum(reader: ByteReader): number {
  const maximum = reader.u32();
  return maximum === 0 ? Number.POSITIVE_INFINITY : maximum;
}

function readOverrides(reader: ByteReader): Map<string, Limit> {
  const overrides = new Map<string, Limit>();
  for (let left = reader.u16(); left > 0 && reader.ok; left--)
    overrides.set(readGroupKey(reader), readLimit(reader));
  return overrides;
}
