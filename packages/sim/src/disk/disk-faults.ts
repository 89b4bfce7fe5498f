/** The latency and fault settings of a simulated disk. */
/** A probability of `of` in `outOf`. Both are integers. */
export interface Chance {
  readonly of: number;
  readonly outOf: number;
}

/** An inclusive range of virtual milliseconds from which a latency is drawn. */
export interface LatencyMs {
  readonly from: number;
  readonly to: number;
}

/** The disk's current faults. They can be changed at any time. */
export interface DiskFaults {
  readLatencyMs: LatencyMs;
  writeLatencyMs: LatencyMs;
  syncLatencyMs: LatencyMs;
  /** The probability that an fsync, or a write to a dsync file, takes `slowSyncMs` longer. */
  slowSync: Chance;
  slowSyncMs: number;
  readError: Chance;
  /** Every read of a file whose path matches this pattern fails. */
  unreadable?: RegExp;
  /** A failed write may leave any subset of its sectors written. */
  writeError: Chance;
  /** After a failed fsync its pages are marked clean, and a power loss discards them. */
  syncError: Chance;
  /** The total size of all files, beyond which requests fail with `no-space`. */
  capacityBytes: number;
  /** The next write is misdirected to another location and reported as successful. */
  misdirectedWrite: boolean;
  /**
   * Fsyncs succeed without making anything durable. No storage engine can survive this, so it is only used to prove
   * that tests detect data loss.
   */
  ignoreSync: boolean;
}

const NEVER: Chance = { of: 0, outOf: 1 };

/** Returns the settings of a healthy disk, which has only latency. */
export function noDiskFaults(): DiskFaults {
  return {
    readLatencyMs: { from: 0, to: 1 },
    writeLatencyMs: { from: 0, to: 1 },
    syncLatencyMs: { from: 1, to: 3 },
    slowSync: NEVER,
    slowSyncMs: 0,
    readError: NEVER,
    writeError: NEVER,
    syncError: NEVER,
    capacityBytes: Number.MAX_SAFE_INTEGER,
    misdirectedWrite: false,
    ignoreSync: false,
  };
}
