/**
 * The commands that address a topic in its data group. They need feature level 6.
 *
 *     publish, publishFifo  u16 count · messages
 *     discardCopies         u48 subscription · u64 outbox number
 *
 *     message  options · u48 topic version · u16 count · matches · body record, unless there is no match
 *     match    u48 subscription · u8 flags
 *
 * Each message repeats the version, so that a publish can be divided among partitions like a send.
 *
 * On a standard topic, the deduplication key of a message is the request id of a `publish` with only that message. If
 * the options repeat the key, the message is a follow-up message, which has other backlog limits.
 */
import type { ByteReader, ByteWriter, Crc32 } from "@kqueuey/base";
import { COMMAND, type QueueCommand } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { LocatedJob } from "../commands/job-commands.ts";
import { ID_END } from "../ids.ts";
import { COMMAND_OPERATIONS_MAX, ENTRY_OPERATIONS_MAX, PUBLISH_COPIES_MAX } from "../limits.ts";
import { type BodyRecord, encodeBodyRecord, walkBodyRecord } from "../messages/body-record.ts";
import { decodeOptions, encodeOptions, KEYS_MASK } from "../messages/message-options.ts";
import { type Subscription, usesManagedQueue } from "./subscription.ts";

/** The size of one encoded match. */
export const MATCH_BYTES = 7;
/** The flags of a match. `isKept` needs feature level 10, and excludes `hasDeadLetterQueue`. */
export const MATCH = { hasEnvelope: 1, hasDeadLetterQueue: 2, isKept: 4 } as const;

/** What a publish says about a subscription that a message matches. */
export type MatchedSubscription = Pick<
  Subscription,
  "id" | "isRaw" | "deadLetterQueue" | "copyPolicy"
>;

/** Publishes 1 to 1,000 messages, which together have at most 10,000 matches. */
export interface PublishCommand extends QueueCommand {
  /** If true, every message needs both keys. Otherwise only a single follow-up message may have a deduplication key. */
  readonly isFifo: boolean;
  /** The version of the topic whose subscriptions were matched. */
  readonly version: number;
  readonly messages: readonly {
    readonly record: BodyRecord;
    readonly groupKey?: Uint8Array | undefined;
    readonly deduplicationKey?: Uint8Array | undefined;
    /** In ascending order of their ids. */
    readonly matches: readonly MatchedSubscription[];
  }[];
}

/** A decoded message of a publish. Its length is 0 if it has no body record. */
export interface LocatedPublish extends LocatedJob {
  readonly version: number;
  /** The encoded matches, which share memory with the command. */
  readonly matches: Uint8Array;
  /** For a follow-up message, its id and its time in transit. */
  readonly origin?: { readonly queue: number; readonly sequence: number };
  readonly ageMs?: number;
}

/** Selects the copies that `discardCopies` drops. */
interface DiscardedCopies {
  readonly subscription: number;
  /** Copies with this outbox number or a higher one stay, so that a late retry cannot drop newer copies. */
  readonly before: number;
}

/** Appends a `publish` or a `publishFifo`. */
export function encodePublish(writer: ByteWriter, command: PublishCommand, crc32: Crc32): void {
  const kind = command.isFifo ? COMMAND.publishFifo : COMMAND.publish;
  const start = begin(writer, kind, command.requestId, command.queueId);
  writer.u16(command.messages.length);
  for (const { record, groupKey, deduplicationKey, matches } of command.messages) {
    encodeOptions(writer, { groupKey, deduplicationKey });
    writer.u48(command.version);
    writeMatches(writer, matches);
    if (matches.length > 0) encodeBodyRecord(writer, record, crc32);
  }
  end(writer, start);
}

/** Appends a list of matches. */
export function writeMatches(writer: ByteWriter, matches: readonly MatchedSubscription[]): void {
  writer.u16(matches.length);
  for (const match of matches) {
    writer.u48(match.id);
    writer.u8((match.isRaw ? 0 : MATCH.hasEnvelope) | overflowFlagOf(match));
  }
}

/** Only the courier knows whether a managed queue exists, so it gets all overflow that may go to one. */
function overflowFlagOf(match: MatchedSubscription): number {
  if (match.copyPolicy === "keep") return MATCH.isKept;
  return match.deadLetterQueue !== "" || usesManagedQueue(match) ? MATCH.hasDeadLetterQueue : 0;
}

/** Whether any of these encoded matches is for a subscription that keeps its copies. */
export function hasKeptMatch({ matches }: Pick<LocatedPublish, "matches">): boolean {
  for (let at = 0; at < matches.length; at += MATCH_BYTES)
    if ((flagsAt(matches, at) & MATCH.isKept) !== 0) return true;
  return false;
}

/** Validates a publish and returns its operations. A large one counts as many as an entry holds, and so has its own. */
export function walkPublish(reader: ByteReader, isFifo: boolean): number {
  const messages = readPublish(reader);
  for (const { options, version } of messages) {
    if (version === 0 || version !== messages[0]?.version) reader.fail();
    const hasKey = options.deduplicationKey !== undefined;
    if (isFifo ? !hasKey : hasKey && messages.length > 1) reader.fail();
    if (isFifo && options.groupKey === undefined) reader.fail();
  }
  const copies = countMatches(messages);
  if (copies > PUBLISH_COPIES_MAX) reader.fail();
  return Math.min(ENTRY_OPERATIONS_MAX, messages.length + copies);
}

/** Reads the fields of a `publish` or a `publishFifo`. In all of these readers, invalid fields fail the reader. */
export function readPublish(reader: ByteReader): LocatedPublish[] {
  const count = reader.u16();
  if (count < 1 || count > COMMAND_OPERATIONS_MAX) reader.fail();
  const messages: LocatedPublish[] = [];
  while (messages.length < count && reader.ok) {
    if ((reader.peek() & ~KEYS_MASK) !== 0) reader.fail();
    const options = decodeOptions(reader);
    const version = reader.u48();
    const matches = readMatches(reader);
    const offset = reader.position;
    if (matches.length > 0) walkBodyRecord(reader);
    messages.push({ options, version, matches, offset, length: reader.position - offset });
  }
  return messages;
}

/** Reads a list of matches, and returns them in their encoded form. */
export function readMatches(reader: ByteReader): Uint8Array {
  const matches = reader.raw(reader.u16() * MATCH_BYTES);
  for (let at = 0, least = 1; at < matches.length; at += MATCH_BYTES) {
    const id = subscriptionAt(matches, at);
    const hasUnknownFlag = flagsAt(matches, at) > MATCH.hasEnvelope + MATCH.isKept;
    if (id < least || id >= ID_END - 1 || hasUnknownFlag) reader.fail();
    // The next id belongs to the subscription's dead-letter lane.
    least = id + 2;
  }
  return matches;
}

/** Returns the number of matches that these messages have together. */
export function countMatches(messages: readonly Pick<LocatedPublish, "matches">[]): number {
  return messages.reduce((sum, { matches }) => sum + matches.length, 0) / MATCH_BYTES;
}

/** Returns the subscription of the match that begins at the offset `at`. */
export function subscriptionAt(matches: Uint8Array, at: number): number {
  let id = 0;
  for (let byte = at + 5; byte >= at; byte--) id = id * 0x100 + (matches[byte] ?? 0);
  return id;
}

/** Returns the flags of the match that begins at the offset `at`. */
export function flagsAt(matches: Uint8Array, at: number): number {
  return matches[at + MATCH_BYTES - 1] ?? 0;
}

/** Appends a `discardCopies`, which drops up to 4,096 copies. The caller repeats it until nothing changes. */
export function encodeDiscardCopies(
  writer: ByteWriter,
  command: QueueCommand & DiscardedCopies,
): void {
  const start = begin(writer, COMMAND.discardCopies, command.requestId, command.queueId);
  writer.u48(command.subscription);
  writer.u53(command.before);
  end(writer, start);
}

/** Reads the fields of a `discardCopies`. */
export function readDiscardCopies(reader: ByteReader): DiscardedCopies {
  return { subscription: reader.u48(), before: reader.u53() };
}
