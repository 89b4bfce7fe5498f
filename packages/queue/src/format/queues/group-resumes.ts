/**
 * The recent resumes of a remote queue's message groups. They are a job attribute, so `syncQueue` takes them to every
 * partition, which lifts the holds of those that are new to it. They need feature level 11. See
 * docs/internals/groups/partitions.md.
 *
 *     u48 forgotten up to · u16 count · count × (key · u48 version)
 */

import {
  type ByteReader,
  type ByteWriter,
  copied,
  equalBytes,
  list,
  raw,
  struct,
  u16,
  u48,
} from "@kqueuey/base";
import { KEY_BYTES } from "../keys.ts";
import { RECENT_RESUMES_MAX } from "../limits.ts";

/** The latest resume of one message group. */
export interface GroupResume {
  /** The 16-byte hash of the message group id. */
  readonly key: Uint8Array;
  /** The version of the queue that the resume has created. */
  readonly version: number;
}

/** The resumes that a partition may not have applied yet. The latest one is always among them. */
export interface GroupResumes {
  /** The version of the newest resume that has left the list because all partitions had applied it, or 0. */
  readonly forgottenUpTo: number;
  /** Oldest first. */
  readonly recent: readonly GroupResume[];
}

const RECENT = list(
  u16,
  struct<GroupResume>({ key: copied(raw(KEY_BYTES)), version: u48 }),
  RECENT_RESUMES_MAX,
);

/** Appends the resumes of a queue. */
export function encodeResumes(writer: ByteWriter, { forgottenUpTo, recent }: GroupResumes): void {
  writer.u48(forgottenUpTo);
  RECENT.write(writer, recent);
}

/** Decodes the output of `encodeResumes`. Malformed bytes fail the reader. */
export function decodeResumes(reader: ByteReader): GroupResumes {
  const forgottenUpTo = reader.u48();
  const recent = RECENT.read(reader) ?? [];
  if (recent.length === 0) reader.fail();
  return { forgottenUpTo, recent };
}

/** Returns the version of a queue's latest resume, or 0 if it has had none. */
export function latestResume(resumes: GroupResumes | undefined): number {
  return resumes?.recent.at(-1)?.version ?? 0;
}

/**
 * Adds a resume, and forgets those up to the version that all partitions have `confirmed`. Returns undefined if too many
 * remain.
 */
export function withResume(
  resumes: GroupResumes | undefined,
  added: GroupResume,
  confirmed: number,
): GroupResumes | undefined {
  const { forgottenUpTo = 0, recent = [] } = resumes ?? {};
  const forgotten = recent.findLast(({ version }) => version <= confirmed);
  const kept = recent.filter(
    ({ key, version }) => version > confirmed && !equalBytes(key, added.key),
  );
  if (kept.length >= RECENT_RESUMES_MAX) return undefined;
  return { forgottenUpTo: forgotten?.version ?? forgottenUpTo, recent: [...kept, added] };
}
