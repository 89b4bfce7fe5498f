/**
 * The commands that change a waiting parent, from feature level 11. They name their parents by address, so they go to
 * the parents' Raft group and to no queue. A repeat changes nothing, so they need no request id.
 *
 *     claimPlace    address · 8 bytes of fingerprint
 *     closeParents  for each of 1 to 1,000 parents: address
 */
import { type ByteReader, type ByteWriter, type Codec, oneOf, u32, union } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { ClaimResult } from "../commands/outcome.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { decodeParentAddress, encodeParentAddress, type ParentAddress } from "./place.ts";
import { PLACE } from "./place-block.ts";

/** The size of the fingerprint that identifies a claim within its parent. */
export const FINGERPRINT_BYTES = 8;

/** The fields of a `claimPlace`. */
export interface PlaceClaim {
  readonly parent: ParentAddress;
  /** A hash of whatever will hold the place. Only its first `FINGERPRINT_BYTES` bytes are used. */
  readonly fingerprint: Uint8Array;
}

/** The encoding of a claim's result between nodes. */
export const CLAIM_RESULT: Codec<ClaimResult> = union<ClaimResult>({
  added: [1, { index: u32 }],
  found: [2, { index: u32, state: oneOf([PLACE.pending, PLACE.failed, PLACE.done]) }],
  closed: [3, {}],
  full: [4, {}],
  "not-waiting": [5, {}],
});

/** Appends a `claimPlace`, which finds the place of an earlier claim with this fingerprint, or adds a place. */
export function encodeClaimPlace(writer: ByteWriter, { parent, fingerprint }: PlaceClaim): void {
  const start = begin(writer, COMMAND.claimPlace, NO_REQUEST_ID, 0);
  encodeParentAddress(writer, parent);
  writer.raw(fingerprint.subarray(0, FINGERPRINT_BYTES));
  end(writer, start);
}

/** Reads the fields of a `claimPlace`. In both readers, invalid fields fail the reader. */
export function readClaimPlace(reader: ByteReader): PlaceClaim {
  return { parent: decodeParentAddress(reader), fingerprint: reader.raw(FINGERPRINT_BYTES) };
}

/** Appends a `closeParents`. A closed parent refuses claims, and waits until it is cancelled. */
export function encodeCloseParents(writer: ByteWriter, parents: readonly ParentAddress[]): void {
  const start = begin(writer, COMMAND.closeParents, NO_REQUEST_ID, 0);
  for (const parent of parents) encodeParentAddress(writer, parent);
  end(writer, start);
}

/** Reads the fields of a `closeParents`. */
export function readCloseParents(reader: ByteReader): ParentAddress[] {
  const parents: ParentAddress[] = [];
  do parents.push(decodeParentAddress(reader));
  while (reader.ok && reader.remaining > 0 && parents.length < COMMAND_OPERATIONS_MAX);
  return parents;
}
