/**
 * The wire format of the deduplication sync, with which replicas exchange the request ids that checkpoints no longer
 * contain. A node that was wiped or was down for a long time needs them because it may become leader. The ids are
 * grouped by time into generations, and each generation is identified by its kind and its start time.
 *
 *     list         u8 1                                                  requests the list of generations
 *     generations  u8 2 · repeated { id · u48 ended at · u16 chunks }    the list
 *     want         u8 3 · id · u16 chunk                                 requests a chunk
 *     chunk        u8 4 · id · u16 chunk · its records                   empty if the generation has expired
 *
 *     id           u8 kind (1 calls, 2 keys) · u48 started at
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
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

const LIST = 1;
const GENERATIONS = 2;
const WANT = 3;
const CHUNK = 4;
const KINDS: readonly (ArchivedGeneration["of"] | undefined)[] = [undefined, "calls", "keys"];

/** Encodes a deduplication sync message. */
export function encodeDedupMessage(message: DedupMessage): Uint8Array {
  const writer = new ByteWriter();
  switch (message.kind) {
    case "list":
      writer.u8(LIST);
      break;
    case "generations":
      writer.u8(GENERATIONS);
      for (const generation of message.generations) {
        writeId(writer, generation);
        writer.u48(generation.endedAt);
        writer.u16(generation.chunks);
      }
      break;
    case "want":
    case "chunk":
      writer.u8(message.kind === "want" ? WANT : CHUNK);
      writeId(writer, message.generation);
      writer.u16(message.chunk);
      if (message.kind === "chunk") writer.raw(message.records);
      break;
  }
  return writer.take();
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeDedupMessage(bytes: Uint8Array): DedupMessage | undefined {
  const reader = new ByteReader(bytes);
  switch (reader.u8()) {
    case LIST:
      return reader.ok && reader.remaining === 0 ? { kind: "list" } : undefined;
    case GENERATIONS: {
      const generations: GenerationSummary[] = [];
      while (reader.remaining > 0 && reader.ok) {
        const id = readId(reader);
        const endedAt = reader.u48();
        const chunks = reader.u16();
        if (id === undefined) return undefined;
        generations.push({ ...id, endedAt, chunks });
      }
      return reader.ok ? { kind: "generations", generations } : undefined;
    }
    case WANT: {
      const generation = readId(reader);
      const chunk = reader.u16();
      if (generation === undefined || !reader.ok || reader.remaining > 0) return undefined;
      return { kind: "want", generation, chunk };
    }
    case CHUNK: {
      const generation = readId(reader);
      const chunk = reader.u16();
      const records = reader.raw(reader.remaining);
      return generation === undefined || !reader.ok
        ? undefined
        : { kind: "chunk", generation, chunk, records };
    }
    default:
      return undefined;
  }
}

function writeId(writer: ByteWriter, { of, startedAt }: GenerationId): void {
  writer.u8(KINDS.indexOf(of));
  writer.u48(startedAt);
}

function readId(reader: ByteReader): GenerationId | undefined {
  const of = KINDS[reader.u8()];
  const startedAt = reader.u48();
  return of === undefined ? undefined : { of, startedAt };
}
