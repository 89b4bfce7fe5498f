/** The I/O interfaces of the node engine. The server and the simulator implement them. */

import type { NodeId, Random } from "@kqueuey/base";
import type { BodyRecord, QueueId, QueueMachine, Subscription } from "@kqueuey/queue";
import type { StoragePorts } from "@kqueuey/storage";

/** The connection that carries a frame. Large transfers such as snapshots use `bulk`, so they do not delay `main`. */
export type Channel = "main" | "bulk";

/**
 * The priority of a frame. `urgent` frames (Raft messages and all small frames) are sent in order and are never
 * rejected for lack of buffer space. `deferrable` frames (large requests and responses) are sent after them, in order
 * among themselves, and may be rejected.
 */
export type Urgency = "urgent" | "deferrable";

/**
 * Sends frames to peers, in order per peer, channel and urgency. Frames are lost when a connection breaks, and both
 * ends are notified of that.
 */
export interface Net {
  /**
   * Queues one frame, given as consecutive chunks without a length prefix. The caller must not modify the bytes
   * afterwards. Returns false, and queues nothing, if there is no connection or no buffer space for a `deferrable`
   * frame. A host that supplies `buffers` must retain every chunk that it still reads after this call.
   */
  send(to: NodeId, channel: Channel, frame: readonly Uint8Array[], urgency?: Urgency): boolean;
}

/** Evaluates cron expressions. It is a port because time zone data differs between hosts. */
export interface Calendar {
  /**
   * Returns the Unix time in ms of the first tick after `afterMs`, which must be a whole second. Any other result,
   * including undefined, counts as a failure, and the leader asks again a minute later.
   */
  next(cron: string, timeZone: string, afterMs: number): number | undefined;
}

/** A queue to which a subscription delivers the copies of a topic's messages, or their dead letters. */
export interface CopyTarget {
  /** The topic's name as its users know it. */
  readonly topic: string;
  readonly queue: string;
  readonly queueId: QueueId;
  /** True if the access key that named the queue in the subscription could send to it at that time. */
  readonly isTrusted: boolean;
}

/**
 * Decides whether a queue accepts copies from a topic. The result must depend only on the arguments and on the node's
 * fixed configuration, because the courier keeps it until `metadata`, the node's replica of group 0, changes.
 */
export type CopyPermission = (target: CopyTarget, metadata: QueueMachine) => boolean;

/** All the I/O that a node engine needs. */
export interface EnginePorts extends StoragePorts {
  readonly net: Net;
  /** Larger frames are fragmented and paced on a slow link. It is undefined without a bandwidth limit. */
  readonly fragmentBytesMin: number | undefined;
  readonly random: Random;
  readonly calendar: Calendar;
  readonly acceptsCopies: CopyPermission;
  /** Filters the follow-up messages for topics. */
  readonly filterMessage: MessageFilter;
  /** Runs those filters. */
  readonly runInSlices: SliceRunner;
  /** Returns cryptographically random bytes, for secrets. */
  randomBytes(count: number): Uint8Array;
  /** Asks the host to call `run` soon, because input is queued. It may be called many times. */
  wake(): void;
}

/** Returns a predicate for the subscriptions that get a message. */
export type MessageFilter = (record: BodyRecord) => (subscription: Subscription) => boolean;

/** Runs all steps and then `done`, at once if they are quick. Otherwise it yields to the event loop between steps. */
export type SliceRunner = (steps: Iterator<void>, done: (hasYielded: boolean) => void) => void;
