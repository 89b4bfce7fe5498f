/**
 * Describes faults as plain data. A plan is a list of faults drawn from a seed, including their durations. A target
 * such as "leader" is resolved to a node when the fault is injected.
 */

/** The node that a fault hits: the current leader, a follower, or a node id. */
export type FaultTarget = "leader" | "follower" | number;

/** The kinds of file in a data directory. */
export const FILE_KINDS = ["identity", "log", "current", "manifest", "pages", "bodies"] as const;
/** One of `FILE_KINDS`. */
export type FileKind = (typeof FILE_KINDS)[number];

/** The network partitions that the nemesis can create. */
export const PARTITION_SHAPES = [
  /** The leader is cut off in both directions. */
  "isolated-leader",
  "isolated-follower",
  /** The cluster splits into two sides, and the leader is in the minority. */
  "halves",
  /** The leader can send but receives nothing. */
  "deaf-leader",
  /** The leader receives but cannot send. */
  "mute-leader",
  "deaf-follower",
  /** One node reaches all others, which are split into two sides that cannot reach each other. */
  "bridge",
] as const;
/** One of `PARTITION_SHAPES`. */
export type PartitionShape = (typeof PARTITION_SHAPES)[number];

/** How a file is corrupted. */
export type CorruptionKind = "flip" | "truncate" | "remove";

/** One fault and its parameters. */
export type Fault =
  /** SIGKILL, and a restart after the duration. "two" kills two nodes, which is a majority of three. */
  | { readonly kind: "kill"; readonly who: FaultTarget | "two" | "all"; readonly lastsMs: number }
  /** SIGTERM, and an immediate restart. */
  | { readonly kind: "restart"; readonly who: FaultTarget }
  | { readonly kind: "pause"; readonly who: FaultTarget; readonly lastsMs: number }
  | { readonly kind: "partition"; readonly shape: PartitionShape; readonly lastsMs: number }
  | {
      readonly kind: "flap";
      readonly who: FaultTarget;
      readonly times: number;
      /** How long the links stay cut, and then healed, in each cycle. */
      readonly everyMs: number;
    }
  | {
      readonly kind: "slow-link";
      readonly who: FaultTarget;
      readonly delayMs: number;
      readonly kilobitsPerSecond: number;
      readonly lastsMs: number;
    }
  | { readonly kind: "lossy-links"; readonly lost: number; readonly lastsMs: number }
  | { readonly kind: "full-disk"; readonly who: FaultTarget; readonly lastsMs: number }
  | {
      readonly kind: "slow-disk";
      readonly who: FaultTarget;
      readonly writesPerSecond: number;
      readonly lastsMs: number;
    }
  | { readonly kind: "stalled-disk"; readonly who: FaultTarget; readonly lastsMs: number }
  /** A power failure, which discards unsynced data. */
  | { readonly kind: "power-loss"; readonly who: FaultTarget | "all" }
  /**
   * Corrupts a file of the stopped node. `position` is the fraction of the file at which it is changed or truncated.
   */
  | {
      readonly kind: "damage";
      readonly who: FaultTarget;
      readonly file: FileKind;
      readonly how: CorruptionKind;
      readonly share: number;
    }
  /** Replaces the stopped node's data directory with an older copy of it. */
  | { readonly kind: "old-copy"; readonly who: FaultTarget; readonly lastsMs: number }
  | { readonly kind: "wipe"; readonly who: FaultTarget }
  | {
      readonly kind: "wall-clock";
      readonly who: FaultTarget;
      readonly offsetMs: number;
      readonly lastsMs: number;
    };

/** Formats a fault as one line for the journal. */
export function describeFault(strike: Fault): string {
  const { kind, ...rest } = strike;
  const fields = Object.entries(rest).map(([name, value]) => `${name}=${String(value)}`);
  return [kind, ...fields].join(" ");
}
