/** The limits and timeouts of a Raft group, with their defaults and validation. */
import { assert, type NodeId } from "@kqueuey/base";

/** The settings of one node in a Raft group. */
export interface RaftConfig {
  /** The id of this node. */
  readonly id: NodeId;
  /** A follower starts a pre-vote after a random time in this range without hearing from the leader. */
  readonly electionTimeoutMinMs: number;
  readonly electionTimeoutMaxMs: number;
  /** The interval between the leader's heartbeats. */
  readonly heartbeatMs: number;
  /** Maximum entry bytes in one append. An entry that is larger is sent in an append of its own. */
  readonly frameBytesMax: number;
  /** Maximum unacknowledged entry bytes in flight to one follower. */
  readonly windowBytesMax: number;
  /** Maximum unacknowledged entries in flight to one follower. */
  readonly windowEntriesMax: number;
  /** Maximum bytes of uncommitted proposals. Beyond it, `propose` returns `full`. */
  readonly uncommittedBytesMax: number;
  /** Maximum bytes of durable, applied entries that stay cached for slightly lagging followers. */
  readonly tailBytesMax: number;
  /**
   * A follower that still has entries to write or apply drops new appends while its entries in memory exceed this many
   * bytes.
   */
  readonly backlogBytesMax: number;
  /** Maximum entry bytes in one storage read for a follower that is behind the cached tail. */
  readonly readBytesMax: number;
  /** Maximum entry bytes in one `committed` range. */
  readonly applyBytesMax: number;
  /** Maximum pending linearizable reads. Beyond it, `readIndex` returns `full`. */
  readonly readsMax: number;
  /** A `joining` member is promoted to voter when it lags by at most this many entries. */
  readonly promotionLagEntriesMax: number;
}

const MIB = 1024 * 1024;

/** Returns the defaults for node `id` with `overrides` applied. Invalid values fail an assertion. */
export function raftConfig(
  id: NodeId,
  overrides: Partial<Omit<RaftConfig, "id">> = {},
): RaftConfig {
  const config: RaftConfig = {
    id,
    electionTimeoutMinMs: 600,
    electionTimeoutMaxMs: 1_200,
    heartbeatMs: 100,
    frameBytesMax: 256 * 1024,
    windowBytesMax: 4 * MIB,
    windowEntriesMax: 1_024,
    uncommittedBytesMax: 16 * MIB,
    tailBytesMax: 8 * MIB,
    backlogBytesMax: 64 * MIB,
    readBytesMax: MIB,
    applyBytesMax: 4 * MIB,
    readsMax: 65_536,
    promotionLagEntriesMax: 256,
    ...overrides,
  };
  for (const value of Object.values(config)) {
    assert(Number.isSafeInteger(value) && value >= 0, "raft limits must be non-negative integers");
  }
  assert(config.heartbeatMs > 0, "heartbeatMs must be positive");
  assert(
    config.electionTimeoutMinMs >= 2 * config.heartbeatMs,
    "electionTimeoutMinMs must be at least two heartbeats",
  );
  assert(
    config.electionTimeoutMaxMs > config.electionTimeoutMinMs,
    "electionTimeoutMaxMs must be above electionTimeoutMinMs",
  );
  assert(
    config.frameBytesMax > 0 && config.windowEntriesMax > 0,
    "frameBytesMax and windowEntriesMax must be positive",
  );
  assert(
    config.windowBytesMax >= config.frameBytesMax,
    "windowBytesMax must be at least frameBytesMax",
  );
  assert(config.readsMax > 0, "readsMax must be positive");
  return config;
}
