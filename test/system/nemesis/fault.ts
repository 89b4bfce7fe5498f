/**
 * Describes faults as plain data. A plan is a list of faults drawn from a seed, including their durations. A target
 * such as "leader" is resolved to a node when the fault is injected.
 */

/** The node that a fault hits: the current leader of the fault's group, one of its followers, or a node id. */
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

/** One fault. It is aimed at the group of the queue under test, or at group 0 if `metadata` is true. */
export type Fault = FaultParameters & {
  readonly metadata?: boolean;
  /** When a soak injects the fault. It skips the fault if the cluster is then still recovering from another. */
  readonly atS?: number;
};

/** A record of one injected fault. Times are seconds since the load started. */
export interface FaultRecord {
  readonly kind: Fault["kind"];
  readonly atS: number;
  /** When all nodes were voters again, agreed on a leader and had caught up. */
  readonly healedAtS: number;
}

type FaultParameters =
  /** SIGKILL, and a restart after the duration. "two" kills two nodes, which is a majority of three. */
  | {
      readonly kind: "kill";
      readonly target: FaultTarget | "two" | "all";
      readonly durationMs: number;
    }
  /** SIGKILL for one edge of a node, which the node must replace. */
  | { readonly kind: "kill-edge"; readonly target: FaultTarget }
  /** SIGTERM, and an immediate restart. */
  | { readonly kind: "restart"; readonly target: FaultTarget }
  | { readonly kind: "pause"; readonly target: FaultTarget; readonly durationMs: number }
  | { readonly kind: "partition"; readonly shape: PartitionShape; readonly durationMs: number }
  | {
      readonly kind: "flap";
      readonly target: FaultTarget;
      readonly times: number;
      /** How long the links stay cut, and then healed, in each cycle. */
      readonly everyMs: number;
    }
  | {
      readonly kind: "slow-link";
      readonly target: FaultTarget;
      readonly delayMs: number;
      readonly kilobitsPerSecond: number;
      readonly durationMs: number;
    }
  | { readonly kind: "lossy-links"; readonly lossRate: number; readonly durationMs: number }
  | { readonly kind: "full-disk"; readonly target: FaultTarget; readonly durationMs: number }
  | {
      readonly kind: "slow-disk";
      readonly target: FaultTarget;
      readonly writesPerSecond: number;
      readonly durationMs: number;
    }
  | { readonly kind: "stalled-disk"; readonly target: FaultTarget; readonly durationMs: number }
  /** A power failure, which discards unsynced data. */
  | { readonly kind: "power-loss"; readonly target: FaultTarget | "all" }
  /**
   * Corrupts a file of the stopped node. `position` is the fraction of the file at which it is changed or truncated.
   */
  | {
      readonly kind: "corruption";
      readonly target: FaultTarget;
      readonly file: FileKind;
      readonly method: CorruptionKind;
      readonly position: number;
    }
  /** Replaces the stopped node's data directory with an older copy of it. */
  | { readonly kind: "stale-restore"; readonly target: FaultTarget; readonly durationMs: number }
  | { readonly kind: "wipe"; readonly target: FaultTarget }
  | {
      readonly kind: "wall-clock";
      readonly target: FaultTarget;
      readonly offsetMs: number;
      readonly durationMs: number;
    };

/** Formats a fault as one line for the journal. */
export function describeFault(fault: Fault): string {
  const { kind, ...rest } = fault;
  const fields = Object.entries(rest).map(([name, value]) => `${name}=${String(value)}`);
  return [kind, ...fields].join(" ");
}
