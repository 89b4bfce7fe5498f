/**
 * The wire format of the deduplication sync, with which replicas exchange the request ids that checkpoints no longer
 * contain. A node that was wiped or was down for a long time needs them because it may become leader. The ids are
 * grouped by time into generations, and each generation is identified by its kind and its start time.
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
import type { ArchivedGeneration } from "@kqueuey/queue";

/** Identifies an archived generation. */
export type GenerationId = Pick<ArchivedGeneration, "of" | "startedAt">;

/** Describes an archived generation without its records. */
export interface GenerationSummary extends GenerationId {
  readonly endedAt: number;
  readonly chunks: number;
}

/** A message of the deduplication sync. */
export type DedupMessage =
  | { readonly kind: "list" }
  | { readonly kind: "generations"; readonly generations: readonly GenerationSummary[] }
  | { readonly kind: "want"; readonly generation: GenerationId; readonly chunk: number }
  | {
      readonly kind: "chunk";
      readonly generation: GenerationId;
      readonly chunk: number;
      readonly records: Uint8Array;
    };

const ID_FIELDS: FieldCodecs<GenerationId> = { of: oneOf(["calls", "keys"], 1), startedAt: u48 };
const ID = struct<GenerationId>(ID_FIELDS);
const SUMMARY = struct<GenerationSummary>({ ...ID_FIELDS, endedAt: u48, chunks: u16 });

const MESSAGE = union<DedupMessage>({
  // Requests the list of generations.
  list: [1, {}],
  generations: [2, { generations: repeated(SUMMARY) }],
  // Requests a chunk.
  want: [3, { generation: ID, chunk: u16 }],
  // The records are empty if the generation has expired.
  chunk: [4, { generation: ID, chunk: u16, records: raw() }],
});

/** Encodes a deduplication sync message. */
export function encodeDedupMessage(message: DedupMessage): Uint8Array {
  return encodeWith(MESSAGE, message);
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeDedupMessage(bytes: Uint8Array): DedupMessage | undefined {
  return decodeWith(MESSAGE, bytes);
}
