/** The interfaces of the two sides of a move, which a KQueuey queue, an SQS queue and a file implement. */
import type { ListedGroup } from "@kqueuey/client";
import type { MovedMessage } from "./message.ts";

/** The settings of a queue that decide which messages it holds. */
export interface QueueTraits {
  readonly isFifo: boolean;
  readonly messageBytesMax: number;
  readonly delayMs: number;
}

interface Side {
  /** Equal for two sides that are the same queue or file. */
  readonly identity: string;
  /** Undefined for a file. */
  readonly traits: QueueTraits | undefined;
  /** Lists the paused message groups of a KQueuey queue. */
  pausedGroups?(): Promise<readonly ListedGroup[]>;
}

/** Selects the messages of one read. */
export interface ReadOptions {
  readonly limit: number;
  /** Leaves messages that are not due, and those that must follow them, for a later read. */
  readonly onlyDue: boolean;
}

/** What a source still has. */
export interface Remainder {
  readonly messages: number;
  /** Whether none of them can ever be moved, as far as the last read has shown. */
  readonly isFinal: boolean;
  readonly isPaused?: boolean;
  readonly hasDelays?: boolean;
  /** Whether `messages` is only an estimate. */
  readonly isApproximate?: boolean;
  /** A sentence for the report. */
  readonly warning?: string | undefined;
  /** Describes everything that a move leaves behind, such as "3 in flight". */
  readonly parts: readonly string[];
}

/** The side from which messages are taken. */
export interface Source extends Side {
  /** For a KQueuey queue, its name after the address of each node, which is its SQS URL without the account. */
  readonly urls?: readonly string[];
  /** Tells the source its target, before any other call. */
  prepare?(target: Target): Promise<void>;
  /** Lists the messages without changing anything. It is absent if the source cannot do that. */
  scan?(): AsyncIterable<readonly MovedMessage[]>;
  remainder(): Promise<Remainder>;
  /** Makes the changes that reading needs. */
  start(): Promise<void>;
  /** Returns the next messages, which no consumer gets meanwhile. It returns none at the end of each pass. */
  read(options: ReadOptions): Promise<readonly MovedMessage[]>;
  /** Completes the last read. `stored` are its messages without those that have expired. */
  remove(stored: readonly MovedMessage[]): Promise<void>;
  /** Removes a part of the last read, before the move stops. */
  removeSome?(stored: readonly MovedMessage[]): Promise<void>;
  /** Keeps a message of the last read, and does not return it again. `reason` follows a count in the remainder. */
  leave?(message: MovedMessage, reason: string): void;
  /** Undoes `start` as far as that is safe. Unless `isSettled`, both sides may have the messages of the last read. */
  stop(isSettled: boolean): Promise<void>;
}

/** The side to which messages go. */
export interface Target extends Side {
  /** Replaces `identity` where it must stay equal between runs. */
  readonly stableIdentity?: string;
  /** The maximum number of messages in one write. */
  readonly batchMax: number;
  /** Returns why this kind of target cannot hold a message. It is absent if only its traits matter. */
  whyUnfit?(message: MovedMessage, nowMs: number): string | undefined;
  /** Returns how many more messages fit. It is absent if there is no limit. */
  room?(): Promise<number>;
  /** Makes the changes that writing needs. */
  start?(): Promise<void>;
  /** Creates the target if it is missing. It is called after both sides have accepted the move. */
  create?(): Promise<void>;
  /** Stores messages durably and in order, and returns how many of them the target already had. */
  write(messages: readonly MovedMessage[]): Promise<number>;
  /** Whether the target has confirmed a message, even if its write has failed for others. */
  hasStored?(message: MovedMessage): boolean;
  /** Whether a message of the source is a copy that this move has stored, which proves a loop. */
  hasCreated?(message: MovedMessage): boolean;
  /** Returns why a successful write has not stored a message, which must therefore stay in the source. */
  whyDeclined?(message: MovedMessage): string | undefined;
  /** Whether a write has dropped a message, because its slot has a newer one. The source removes such a message. */
  isSuperseded?(message: MovedMessage): boolean;
  /** Throws if the target no longer has everything that it has confirmed. It is called when the move ends normally. */
  finish?(): Promise<void>;
}

/** What the sides use of the command that opens them. */
export interface SideDeps {
  readonly follows: boolean;
  /** Tells the user something. */
  notify(text: string): void;
  /** Registers a function that runs when the command ends. */
  onClose(close: () => unknown): void;
}

/** Returns "3 delayed" and the like for each count that is not 0. */
export function describeCounts(counts: Readonly<Record<string, number>>): string[] {
  return Object.entries(counts).flatMap(([noun, count]) => (count > 0 ? `${count} ${noun}` : []));
}
