/**
 * The wire format of the deduplication sync, with which replicas exchange the request ids that checkpoints no longer
 * contain. A node that was wiped or was down for a long time needs them because it may become leader. The ids are
 * grouped by time into periods, and each period is identified by its kind and its start time.
 */
import type { FieldCodecs } from "@kqueuey/base";
import {
  decodeWith,
  encodeWith,
  oneOf,
  raw,
  repeated,
  struct,
  u16,
  u48,
  union,
} from "@kqueuey/base";
import type { ArchivedPeriod } from "@kqueuey/queue";

/** Identifies an archived period. */
export type PeriodId = Pick<ArchivedPeriod, "of" | "startedAt">;

/** Describes an archived period without its records. */
export interface PeriodSummary extends PeriodId {
  readonly endedAt: number;
  readonly chunks: number;
}

/** A message of the deduplication sync. */
export type DedupMessage =
  | { readonly kind: "list" }
  | { readonly kind: "periods"; readonly periods: readonly PeriodSummary[] }
  | { readonly kind: "want"; readonly period: PeriodId; readonly chunk: number }
  | {
      readonly kind: "chunk";
      readonly period: PeriodId;
      readonly chunk: number;
      readonly records: Uint8Array;
    };

const ID_FIELDS: FieldCodecs<PeriodId> = { of: oneOf(["calls", "keys"], 1), startedAt: u48 };
const ID = struct<PeriodId>(ID_FIELDS);
const SUMMARY = struct<PeriodSummary>({ ...ID_FIELDS, endedAt: u48, chunks: u16 });

const MESSAGE = union<DedupMessage>({
  // Requests the list of periods.
  list: [1, {}],
  periods: [2, { periods: repeated(SUMMARY) }],
  // Requests a chunk.
  want: [3, { period: ID, chunk: u16 }],
  // The records are empty if the period has expired.
  chunk: [4, { period: ID, chunk: u16, records: raw() }],
});

/** Encodes a deduplication sync message. */
export function encodeDedupMessage(message: DedupMessage): Uint8Array {
  return encodeWith(MESSAGE, message);
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeDedupMessage(bytes: Uint8Array): DedupMessage | undefined {
  return decodeWith(MESSAGE, bytes);
}
