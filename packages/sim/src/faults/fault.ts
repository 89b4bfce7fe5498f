/**
 * The faults of a plan, as plain data: the kind, time, victim and duration of each. A fault that would exceed the fault
 * budget at its time is skipped. Any subset of a plan's faults is therefore a valid plan, which is what shrinking
 * needs.
 */

/** A node, identified by its number (from 1) or by its role at the time of the fault. */
export type Victim = "leader" | "follower" | number;

/** The kind of file in a data directory to corrupt. */
export type FileKind = "wal" | "bodies" | "pages" | "manifest" | "snapshot" | "identity" | "any";

/**
 * `flip` flips one bit. `cut` truncates the file. `misdirect` overwrites a block with data from elsewhere, like a
 * misdirected write. `zero` fills a block with zeroes.
 */
export type CorruptionKind = "flip" | "cut" | "misdirect" | "zero";

/** One step of a membership change; "remove" is undone by "add", "demote" by "promote". */
export interface MembershipStep {
  readonly kind: "demote" | "remove";
  readonly victim: Victim;
}

/** The process crashes before its `effect`th disk or network request from now, or immediately if `effect` is 0. */
export interface Crash {
  readonly kind: "crash";
  readonly atMs: number;
  readonly victim: Victim;
  /** Whether the node also loses power, and with it unsynced data. */
  readonly power: boolean;
  readonly effect: number;
  /** The node is restarted after this time. */
  readonly durationMs: number;
}

/** The process is suspended for `durationMs`. */
export interface Pause {
  readonly kind: "pause";
  readonly atMs: number;
  readonly victim: Victim;
  readonly durationMs: number;
}

/**
 * The process is suspended at a critical point: between reading its clock and using the reading, or between producing a
 * response and delivering it.
 */
export interface Stall {
  readonly kind: "stall";
  readonly atMs: number;
  readonly victim: Victim;
  readonly before: "use-of-clock" | "response";
  readonly durationMs: number;
}

/** All nodes lose power at once and restart at different times within `durationMs`. */
export interface PowerCut {
  readonly kind: "power-cut";
  readonly atMs: number;
  readonly durationMs: number;
}

/** Each node in sequence is stopped for `durationMs`. With `grace`, it is first asked to shut down gracefully. */
export interface RollingRestart {
  readonly kind: "rolling-restart";
  readonly atMs: number;
  readonly grace: boolean;
  readonly durationMs: number;
}

/** The node's disk, or one directory on it, is erased. The node restarts after `durationMs`. */
export interface Wipe {
  readonly kind: "wipe";
  readonly atMs: number;
  readonly victim: Victim;
  readonly folder: "" | "wal" | "groups";
  readonly durationMs: number;
}

/** The node's disk is rolled back to its state `agoMs` earlier. The node restarts after `durationMs`. */
export interface OldDisk {
  readonly kind: "old-disk";
  readonly atMs: number;
  readonly node: number;
  readonly agoMs: number;
  readonly durationMs: number;
}

/** A file is corrupted. With `running`, the process notices only on a read; otherwise it is down for `durationMs`. */
export interface Corruption {
  readonly kind: "corruption";
  readonly atMs: number;
  readonly victim: Victim;
  readonly file: FileKind;
  readonly how: CorruptionKind;
  readonly running: boolean;
  /** The seed that selects the file and the position. */
  readonly salt: number;
  readonly durationMs: number;
}

/** One write is misdirected to another location on the disk. The node is restarted after `durationMs`. */
export interface MisdirectedWrite {
  readonly kind: "misdirected-write";
  readonly atMs: number;
  readonly victim: Victim;
  readonly durationMs: number;
}

/** Out of 10,000 disk requests of one kind, `per10k` fail. */
export interface DiskErrors {
  readonly kind: "disk-errors";
  readonly atMs: number;
  readonly victim: Victim;
  readonly request: "read" | "write" | "sync";
  readonly per10k: number;
  readonly durationMs: number;
}

/** Out of 10,000 fsyncs, `per10k` take `slowMs` longer. */
export interface SlowDisk {
  readonly kind: "slow-disk";
  readonly atMs: number;
  readonly victim: Victim;
  readonly slowMs: number;
  readonly per10k: number;
  readonly durationMs: number;
}

/** The disk has only `freeBytes` of free space. */
export interface FullDisk {
  readonly kind: "full-disk";
  readonly atMs: number;
  readonly victim: Victim;
  readonly freeBytes: number;
  readonly durationMs: number;
}

/** A node loses its incoming links (`in`), its outgoing links (`out`) or both. */
export interface Isolate {
  readonly kind: "isolate";
  readonly atMs: number;
  readonly victim: Victim;
  readonly ways: "both" | "in" | "out";
  readonly durationMs: number;
}

/**
 * The network is partitioned into two sides, chosen by `salt`. A `minority` partition leaves one side with a quorum,
 * whereas `shards` may leave none.
 */
export interface Split {
  readonly kind: "split";
  readonly atMs: number;
  readonly shape: "minority" | "shards";
  readonly salt: number;
  readonly durationMs: number;
}

/** The network is partitioned into two halves, except for one node that can reach both. */
export interface Bridge {
  readonly kind: "bridge";
  readonly atMs: number;
  readonly victim: Victim;
  readonly salt: number;
  readonly durationMs: number;
}

/** The link between two nodes is cut in one or both directions. */
export interface CutLink {
  readonly kind: "cut-link";
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
  readonly both: boolean;
  readonly durationMs: number;
}

/** A link alternates between down and up, for `everyMs` each. */
export interface Flap {
  readonly kind: "flap";
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
  readonly everyMs: number;
  readonly durationMs: number;
}

/** Frames in one direction of a link take `delayMs` longer. */
export interface SlowLink {
  readonly kind: "slow-link";
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
  readonly delayMs: number;
  readonly durationMs: number;
}

/** The whole network delays, loses, duplicates and reorders frames. */
export interface DegradedNetwork {
  readonly kind: "degraded-network";
  readonly atMs: number;
  readonly delayMsMax: number;
  readonly lossPer10k: number;
  readonly duplicatePer10k: number;
  readonly reorder: boolean;
  readonly durationMs: number;
}

/** A node's connections are reset and re-established. In-flight frames are lost and both ends are notified. */
export interface BreakConnections {
  readonly kind: "break-connections";
  readonly atMs: number;
  readonly victim: Victim;
}

/** A node's wall clock jumps. */
export interface ClockJump {
  readonly kind: "clock-jump";
  readonly atMs: number;
  readonly victim: Victim;
  readonly byMs: number;
}

/** The leader is asked to transfer leadership. */
export interface Transfer {
  readonly kind: "transfer";
  readonly atMs: number;
  readonly to: Victim;
}

/** Members are demoted or removed in one change, and become voters again after `durationMs`. */
export interface MembershipFault {
  readonly kind: "membership";
  readonly atMs: number;
  readonly steps: readonly MembershipStep[];
  /** Whether the same change promotes all learners to voters. */
  readonly promoting: boolean;
  readonly durationMs: number;
}

/**
 * For `durationMs`, the next processes to start on any node crash during startup, so that recovery runs repeatedly.
 * Each process takes the next number n from `effects` and crashes before its nth disk or network request.
 */
export interface StartupCrashes {
  readonly kind: "startup-crashes";
  readonly atMs: number;
  readonly effects: readonly number[];
  readonly power: boolean;
  readonly durationMs: number;
}

/** All nodes are without power for `durationMs`, regardless of other faults, and then restart at different times. */
export interface Outage {
  readonly kind: "outage";
  readonly atMs: number;
  readonly durationMs: number;
}

/**
 * Each node in sequence gets another disk as soon as the previous node reports ready, as in a rolling upgrade. The new
 * disk is either empty or the node's own image from `agoMs` before the fault.
 */
export interface RollingDiskReplacement {
  readonly kind: "rolling-disk-replacement";
  readonly atMs: number;
  readonly disk: "old" | "empty";
  readonly agoMs: number;
  /** The period during which further nodes may be replaced. */
  readonly durationMs: number;
}

/** The disk of every node has only `freeBytes` of free space. */
export interface FullDisks {
  readonly kind: "full-disks";
  readonly atMs: number;
  readonly freeBytes: number;
  readonly durationMs: number;
}

/** Every fsync on every node takes `slowMs` longer. */
export interface SlowDisks {
  readonly kind: "slow-disks";
  readonly atMs: number;
  readonly slowMs: number;
  readonly durationMs: number;
}

/** Each read takes `slowMs`, so a restarting node needs a long time to recover. */
export interface SlowReads {
  readonly kind: "slow-reads";
  readonly atMs: number;
  readonly victim: Victim;
  readonly slowMs: number;
  readonly durationMs: number;
}

/** The node's boot counter advances by `starts` restarts, as after a crash loop. The node is down for `durationMs`. */
export interface ManyStarts {
  readonly kind: "many-starts";
  readonly atMs: number;
  readonly victim: Victim;
  readonly starts: number;
  readonly durationMs: number;
}

/**
 * The frames of one Raft group are dropped between the victim and all other nodes, or between all nodes. The other
 * groups are not affected.
 */
export interface CutGroup {
  readonly kind: "cut-group";
  readonly atMs: number;
  /** A position in the list of active groups, which wraps around. Position 0 is group 0. */
  readonly group: number;
  readonly side: "leader" | "follower" | "all";
  readonly durationMs: number;
}

/** A new node starts with an empty disk, and the operator adds it to the cluster. */
export interface Join {
  readonly kind: "join";
  readonly atMs: number;
}

/** The operator removes a node permanently. With `isDead`, the node has already failed and never returns. */
export interface Leave {
  readonly kind: "leave";
  readonly atMs: number;
  readonly victim: Victim;
  readonly isDead: boolean;
}

/** If a data group is founded within `durationMs`, its founder crashes before its `effect`th request from then on. */
export interface FounderCrash {
  readonly kind: "founder-crash";
  readonly atMs: number;
  readonly effect: number;
  readonly power: boolean;
  readonly durationMs: number;
}

/**
 * If a node gets a new replica of an active group within `durationMs`, it is cut off from group 0 and later loses
 * power. It therefore restarts with a layout that does not list its replica.
 */
export interface AdmissionCrash {
  readonly kind: "admission-crash";
  readonly atMs: number;
  readonly durationMs: number;
}

/**
 * If a leader has work for another group within `durationMs`, its frames to some nodes are delayed by `delayMs` and it
 * hands over its leadership. Its commands then arrive after those of its successor.
 */
export interface LateCommands {
  readonly kind: "late-commands";
  readonly atMs: number;
  /** The reconciler copies changes of queues, and the courier delivers the messages in an outbox. */
  readonly sender: "reconciler" | "courier";
  readonly delayMs: number;
  readonly durationMs: number;
}

/** If a group with old data gets a leader within `durationMs`, that leader crashes before its `effect`th request. */
export interface MigrationCrash {
  readonly kind: "migration-crash";
  readonly atMs: number;
  readonly effect: number;
  readonly power: boolean;
  readonly durationMs: number;
}

/** The nodes restart one after another, each as soon as all nodes report ready, as in a rolling upgrade. */
export interface Upgrade {
  readonly kind: "upgrade";
  readonly atMs: number;
}

/** The node captures all groups for a backup, and gives up after `durationMs`. */
export interface Backup {
  readonly kind: "backup";
  readonly atMs: number;
  readonly victim: Victim;
  readonly durationMs: number;
}

/** The commands by which a copy gets from its publisher to a queue, in order. */
export const FAN_OUT_STEPS = ["publish", "ship", "deliver", "settle"] as const;

/** If a leader applies the step within `durationMs`, the leader of the source or the target crashes right after it. */
export interface StepCrash {
  readonly kind: "step-crash";
  readonly atMs: number;
  readonly step: (typeof FAN_OUT_STEPS)[number];
  readonly side: "source" | "target";
  readonly durationMs: number;
}

/** The faults and operator actions that only clusters with data groups have. */
export type GroupFault =
  | CutGroup
  | Join
  | Leave
  | FounderCrash
  | AdmissionCrash
  | LateCommands
  | StepCrash
  | MigrationCrash
  | Upgrade
  | Backup;

/** Any fault that a plan can contain. */
export type Fault =
  | Crash
  | Pause
  | Stall
  | PowerCut
  | RollingRestart
  | Wipe
  | OldDisk
  | Corruption
  | MisdirectedWrite
  | DiskErrors
  | SlowDisk
  | FullDisk
  | Isolate
  | Split
  | Bridge
  | CutLink
  | Flap
  | SlowLink
  | DegradedNetwork
  | BreakConnections
  | ClockJump
  | Transfer
  | MembershipFault
  | StartupCrashes
  | Outage
  | RollingDiskReplacement
  | FullDisks
  | SlowDisks
  | SlowReads
  | ManyStarts
  | GroupFault;
