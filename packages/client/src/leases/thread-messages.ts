/** The messages and the memory that the main thread and the renewal thread exchange. */
import type { ProcessIdentity } from "../connections/process-identity.ts";
import type { LeaseGrowth } from "./lease-growth.ts";

/** The indexes in `ThreadMemory.heartbeat`. */
export const HEARTBEAT = { count: 0, isIdle: 1, atMs: 2 } as const;
/**
 * The heartbeat of an idle client follows the pulse, and the thread sleeps until this long after the latest one.
 * The thread thus wakes at every second heartbeat, and still notices a blocked main thread within three seconds.
 */
export const IDLE_SLEEP_MS = 2_400;
/** The values of the flag that ends the thread's sleep. The thread resets `once`, and never sleeps after `exiting`. */
export const WAKE = { none: 0, once: 1, exiting: 2 } as const;

/** The memory that both threads use. */
export interface ThreadMemory {
  /** See shared-ring.ts. */
  readonly ring: SharedArrayBuffer;
  /** See start-marks.ts. */
  readonly marks: SharedArrayBuffer;
  /** See shared-calls.ts. */
  readonly calls: SharedArrayBuffer;
  /**
   * Three Int32s: a count that the main thread increments while its event loop runs, 1 if the client is idle, and the
   * low bits of the shared time of the latest increment.
   */
  readonly heartbeat: SharedArrayBuffer;
}

/** The receipts of a batch: handles, or the packed form with one 8-byte part per message between `head` and `tail`. */
export type ThreadReceipts =
  | readonly string[]
  | { readonly head: Uint8Array; readonly parts: Uint8Array; readonly tail: Uint8Array };

/** The timing of a batch in milliseconds. Points in time use the main thread's `process.hrtime`. */
export interface LeaseTimes extends LeaseGrowth {
  readonly untilMs: number;
  readonly receivedMs: number;
  /** The main thread is considered hung if it is blocked for longer than this. */
  readonly blockedMaxMs: number;
}

/** The leases of the messages that one receive returned. */
export interface ThreadBatch extends LeaseTimes {
  readonly id: number;
  /** The position of the first job's start mark, or `NO_MARKS`. */
  readonly firstMark: number;
  /** The concurrency of the queue's workers, or 0 if the cluster takes no reports. */
  readonly concurrency: number;
  readonly queue: string;
  readonly receipts: ThreadReceipts;
}

/** Identifies a lease by its batch id and its index in the batch. */
export interface LeaseRef {
  readonly batch: number;
  readonly at: number;
}

/** A renewal that the main thread has made. */
export interface Renewal extends LeaseRef {
  readonly untilMs: number;
  /** How much longer than `leaseMs` the renewal was. */
  readonly growthMs: number;
  /** When the job started, if it has. */
  readonly startedMs?: number | undefined;
  readonly progress?: string | undefined;
}

/** A message from the main thread. Most new batches arrive through the shared ring instead. */
export interface ToThread {
  /** The main thread's time when it sent this message. */
  readonly sentMs?: number;
  readonly added?: ThreadBatch;
  /** The node URLs in order of preference. If omitted, the previous list stays in use. */
  readonly urls?: readonly string[];
  /** Its start time is on the shared clock. */
  readonly identity?: ProcessIdentity;
  readonly renewed?: readonly Renewal[];
  /** A handler's progress. A message with this property has no others. */
  readonly progress?: LeaseRef & { readonly text: string };
  /** Batches in which some leases have ended, with the indexes of the remaining ones. */
  readonly remaining?: readonly { readonly batch: number; readonly indexes: readonly number[] }[];
  /** The ids of batches in which all leases have ended. */
  readonly ended?: readonly number[];
  /** The calls that the exiting process is waiting for. */
  readonly exit?: readonly ExitCall[];
}

/** A call that ends leases, with its request as protobuf bytes or in the JSON encoding. */
export interface ExitCall {
  readonly method: "Tombstone" | "Release" | "Complete";
  /** Whether the call must wait for the earlier calls that have this flag. */
  readonly isOrdered?: boolean;
  readonly request: object;
}

/** A message to the main thread. */
export interface FromThread {
  readonly renewed?: {
    readonly sentMs: number;
    readonly leases: readonly (LeaseRef & { readonly lengthMs: number })[];
  };
  /** The leases that a node has reported as ended. */
  readonly ended?: readonly LeaseRef[];
  /** Jobs that had not started, and that the thread is returning. The main thread knows no leases of an unread poll. */
  readonly returned?: { readonly queue: string; readonly leases: readonly LeaseRef[] };
  /** The renewed leases whose messages have been cancelled. */
  readonly cancelled?: readonly LeaseRef[];
  /** A node has responded to this thread, so it is able to renew leases. */
  readonly isConnected?: true;
  /** Why no node accepted a renewal. Only the thread's first failure is reported. */
  readonly failure?: string;
}
