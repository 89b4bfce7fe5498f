/**
 * What group 0 knows about a remote queue, which is a queue whose messages are in a data group. It is part of the
 * queue's catalogue record, so it takes no messages and appears in no statistics. See docs/internals/groups/queues.md.
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";
import {
  decodeAllAttributes,
  decodeTexts,
  encodeAttributes,
  encodeTexts,
  type QueueAttributes,
  type Texts,
  textsWithoutRemovals,
} from "../queues/attributes.ts";
import { isTopicName } from "../queues/topic-names.ts";
import { COUNT_ARCHIVE, type CountArchive, EMPTY_ARCHIVE } from "../topics/count-archive.ts";

/** The part of a remote queue that group 0 copies to the data group. */
export interface QueueDefinition {
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
  /** In wall-clock ms, like `modifiedAtMs` and `pausedAtMs`. */
  readonly createdAtMs: number;
  readonly modifiedAtMs: number;
  readonly pausedAtMs: number | undefined;
  /** The number of purges so far. The data group purges whenever this number has grown. */
  readonly purges: number;
}

/** A remote queue's definition, and how much of it the data group has. */
export interface RemoteQueue {
  readonly definition: QueueDefinition;
  /** Increases with every change, including the deletion. It starts at 1. */
  readonly version: number;
  /** The highest version that the data group is known to have applied, or 0. */
  readonly confirmed: number;
  /** Group 0's cluster time at the last purge that specified an interval. */
  readonly purgedAtMs: number | undefined;
  /** For a topic, the counters of its drained partitions. */
  readonly archive?: CountArchive | undefined;
}

/** Appends a definition. */
export function encodeDefinition(writer: ByteWriter, definition: QueueDefinition): void {
  encodeAttributes(writer, definition.attributes);
  encodeTexts(writer, definition.extra);
  encodeTexts(writer, definition.tags);
  writer.u48(definition.createdAtMs);
  writer.u48(definition.modifiedAtMs);
  encodeOptionalTime(writer, definition.pausedAtMs);
  writer.u48(definition.purges);
}

/** Reads a definition. Malformed bytes fail the reader. */
export function decodeDefinition(reader: ByteReader): QueueDefinition {
  return {
    attributes: decodeAllAttributes(reader),
    extra: decodeCompleteTexts(reader),
    tags: decodeCompleteTexts(reader),
    createdAtMs: reader.u48(),
    modifiedAtMs: reader.u48(),
    pausedAtMs: decodeOptionalTime(reader),
    purges: reader.u48(),
  };
}

/** Appends a remote queue to the checkpoint unit of its catalogue record. */
export function encodeRemoteQueue(writer: ByteWriter, remote: RemoteQueue, name: string): void {
  encodeDefinition(writer, remote.definition);
  writer.u48(remote.version);
  writer.u48(remote.confirmed);
  encodeOptionalTime(writer, remote.purgedAtMs);
  if (isTopicName(name)) COUNT_ARCHIVE.write(writer, remote.archive ?? EMPTY_ARCHIVE);
}

/** Reads a remote queue. Malformed bytes fail the reader. */
export function decodeRemoteQueue(reader: ByteReader, name: string): RemoteQueue {
  const definition = decodeDefinition(reader);
  const version = reader.u48();
  const confirmed = reader.u48();
  if (version === 0 || confirmed > version) reader.fail();
  const remote = { definition, version, confirmed, purgedAtMs: decodeOptionalTime(reader) };
  return isTopicName(name) ? { archive: COUNT_ARCHIVE.read(reader), ...remote } : remote;
}

function decodeCompleteTexts(reader: ByteReader): Texts {
  const texts = textsWithoutRemovals(decodeTexts(reader));
  if (texts === undefined) reader.fail();
  return texts ?? new Map<string, string>();
}

function encodeOptionalTime(writer: ByteWriter, ms: number | undefined): void {
  writer.u8(ms === undefined ? 0 : 1);
  if (ms !== undefined) writer.u48(ms);
}

function decodeOptionalTime(reader: ByteReader): number | undefined {
  const present = reader.u8();
  if (present > 1) reader.fail();
  return present === 1 ? reader.u48() : undefined;
}
