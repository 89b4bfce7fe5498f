/** Decodes the options and commands of fan-in, independently of the state machine's decoders. */
import { type ByteReader, toHex } from "@kqueuey/base";
import type { Address } from "../../history/event.ts";
import type { Place, PlaceMark } from "./fan-in-model.ts";

/** The options of a new message that concern fan-in. */
export interface FanInOptions {
  /** The number of places of a parent. */
  readonly children?: number | undefined;
  readonly allowsFailures?: boolean;
  readonly place?: Place | undefined;
  readonly inheritsParent?: boolean;
  /** The send is rejected if the message's slot has any message. */
  readonly needsFreeSlot?: boolean;
}

/** A command that brings marks to their parents, or that removes them from the unreported blocks of their source. */
export interface ReportCommand {
  readonly kind: "reportChildren" | "clearReports";
  /** The marks of each block. A place with both bits has two marks. */
  readonly blocks: readonly (readonly PlaceMark[])[];
}

/** A command that changes waiting parents, from feature level 11. */
export type ParentCommand = { readonly kind: "parents" } & (
  | { readonly step: "claimPlace"; readonly parent: Address; readonly fingerprint: string }
  | { readonly step: "closeParents"; readonly parents: readonly Address[] }
);

/** The number of places in a block. */
export const BLOCK_PLACES = 1_024;

const FINGERPRINT_BYTES = 8;
const PLACE_TAG = 32;
const PROGRESS_TAG = 64;

/** Returns undefined if the kind is neither a claim nor the closing of parents. */
export function readParentCommand(kind: number, reader: ByteReader): ParentCommand | undefined {
  if (kind === 134) {
    const parent = readAddress(reader);
    const fingerprint = toHex(reader.raw(FINGERPRINT_BYTES));
    return { kind: "parents", step: "claimPlace", parent, fingerprint };
  }
  if (kind !== 135) return undefined;
  const parents: Address[] = [];
  while (reader.ok && reader.remaining > 0) parents.push(readAddress(reader));
  return { kind: "parents", step: "closeParents", parents };
}

/** Returns undefined if the kind does not belong to a report. */
export function readReportCommand(kind: number, reader: ByteReader): ReportCommand | undefined {
  if (kind !== 126 && kind !== 127) return undefined;
  const blocks: PlaceMark[][] = [];
  while (reader.ok && reader.remaining > 0) blocks.push(readBlock(reader));
  return { kind: kind === 126 ? "reportChildren" : "clearReports", blocks };
}

/** Each byte has four places, starting with its lowest bits. The lower bit of a place means that it has failed. */
function readBlock(reader: ByteReader): PlaceMark[] {
  const parent = readAddress(reader);
  const firstIndex = BLOCK_PLACES * reader.u8() + 4 * reader.u8();
  return [...reader.blob()].flatMap((byte, at) =>
    [0, 1, 2, 3, 4, 5, 6, 7]
      .filter((bit) => (byte & (1 << bit)) !== 0)
      .map((bit) => ({
        place: { index: firstIndex + 4 * at + Math.floor(bit / 2), ...parent },
        state: bit % 2 === 0 ? "failed" : "done",
      })),
  );
}

/** Decodes the part of a message's options that follows its priority. */
export function readFanInOptions(reader: ByteReader): FanInOptions {
  const flags = reader.u8();
  return {
    allowsFailures: (flags & 1) !== 0,
    children: (flags & 2) === 0 ? undefined : reader.u32(),
    place: (flags & 4) === 0 ? undefined : readPlace(reader),
    inheritsParent: (flags & 8) !== 0,
    needsFreeSlot: (flags & 16) !== 0,
  };
}

/** Decodes the optional parts of a job record that belong to a child and to a parent. */
export function readShippedFanIn(reader: ByteReader): Pick<FanInOptions, "place" | "children"> {
  const hasPart = (tag: number): boolean => reader.peek() === tag && reader.u8() === tag;
  const place = hasPart(PLACE_TAG) ? readPlace(reader) : undefined;
  if (!hasPart(PROGRESS_TAG)) return { place };
  // Only the total is kept, because `parent-release` compares the counts of each delivery with those at the release.
  reader.skip(1 + 6);
  const children = reader.u32();
  reader.skip(4 + 4);
  reader.skip(4 * reader.u8());
  return { place, children };
}

function readPlace(reader: ByteReader): Place {
  return { ...readAddress(reader), index: reader.u32() };
}

/** Decodes the address of a parent. */
export function readAddress(reader: ByteReader): Address {
  return { group: reader.u16(), queue: reader.u48(), sequence: reader.u48() };
}
