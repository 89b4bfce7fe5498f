/**
 * The manifest is the file that lists the contents of a checkpoint: its Raft position, its files, and the location of
 * each unit (a keyed, separately checksummed piece of the state). It replaces its predecessor by an atomic rename, so
 * there is always exactly one manifest. It is encoded in slices, because encoding a large manifest at once would block
 * the event loop.
 *
 * Layout: a file header (file number 0), the fixed fields (see `encodeHead`), the numbers of state machine units and of
 * entry map units, 24 bytes per unit (key u53, file u32, position u32, length u32, CRC-32 u32) with the state machine's
 * units first, and the CRC-32 of everything before it.
 */
import {
  ByteReader,
  ByteWriter,
  type Crc32,
  type GroupId,
  incarnation,
  logIndex,
  nodeId,
  term,
} from "@kqueuey/base";
import type { HardState } from "@kqueuey/raft";
import type { CheckpointMeta } from "../api/store-types.ts";
import { checkFileHeader, encodeFileHeader, FILE_HEADER_BYTES } from "../io/file-header.ts";
import type { DecodeProblem } from "../io/store-result.ts";
import { type UnitDelta, type UnitLocation, type UnitRows, UnitTable } from "./unit-table.ts";

const UNIT_BYTES = 24;
/** Units per slice, about 96 KiB. */
const SLICE_UNITS = 4096;

/** A file of the checkpoint. Anything beyond its first `bytes` bytes is not part of the checkpoint. */
export interface ManifestFile {
  readonly number: number;
  readonly bytes: number;
}

/** The fields of a manifest other than its units. */
export interface ManifestHead {
  /** Numbers the manifests of one generation, starting at 1. */
  readonly sequence: number;
  readonly meta: CheckpointMeta;
  readonly pageFiles: readonly ManifestFile[];
  readonly bodySegments: readonly ManifestFile[];
}

/** A decoded manifest. */
export interface Manifest extends ManifestHead {
  readonly machineUnits: UnitTable;
  readonly mapUnits: UnitTable;
}

/** A unit table together with the changes that have not been applied to it yet. */
export interface UnitView {
  readonly table: UnitRows;
  readonly delta: UnitDelta;
}

/** Counts the units that the table will have after the changes. */
function countUnits(view: UnitView): number {
  let count = view.delta.locations.size;
  for (let row = 0; row < view.table.size; row++) {
    if (!view.delta.hides(view.table.keyAt(row))) count += 1;
  }
  return count;
}

/** Yields the manifest's bytes in slices. The views must not change until the last slice. */
export function* encodeManifest(
  group: GroupId,
  content: { readonly head: ManifestHead; readonly units: readonly [UnitView, UnitView] },
  crc32: Crc32,
): Generator<Uint8Array, void> {
  const { head, units } = content;
  const writer = new ByteWriter(64 * 1024);
  writer.raw(encodeFileHeader({ kind: "manifest", group, number: 0 }, crc32));
  encodeHead(writer, head);
  for (const view of units) writer.u32(countUnits(view));
  let crc = 0;
  const slice = (): Uint8Array => {
    const bytes = writer.take();
    crc = crc32(bytes, crc);
    return bytes;
  };
  for (const { table, delta } of units) {
    let pending = 0;
    for (let row = 0; row < table.size; row++) {
      const key = table.keyAt(row);
      if (delta.hides(key)) continue;
      encodeUnit(writer, key, table.locationAt(row));
      if (++pending % SLICE_UNITS === 0) yield slice();
    }
    for (const [key, location] of delta.locations) {
      encodeUnit(writer, key, location);
      if (++pending % SLICE_UNITS === 0) yield slice();
    }
  }
  const last = slice();
  const trailer = new ByteWriter(4);
  trailer.u32(crc);
  yield last;
  yield trailer.take();
}

function encodeUnit(writer: ByteWriter, key: number, location: UnitLocation): void {
  writer.u53(key);
  writer.u32(location.file);
  writer.u32(location.position);
  writer.u32(location.length);
  writer.u32(location.crc);
}

function encodeHead(writer: ByteWriter, head: ManifestHead): void {
  writer.u53(head.sequence);
  encodeMeta(writer, head.meta);
  for (const files of [head.pageFiles, head.bodySegments]) {
    writer.u32(files.length);
    for (const file of files) {
      writer.u32(file.number);
      writer.u53(file.bytes);
    }
  }
}

/** Encodes a checkpoint's index, term, membership and hard state. */
export function encodeMeta(writer: ByteWriter, meta: CheckpointMeta): void {
  writer.u53(meta.index);
  writer.u53(meta.term);
  writer.blob(meta.membership);
  const hardState = meta.hardState;
  writer.u8(hardState === undefined ? 0 : 1);
  if (hardState === undefined) return;
  writer.u53(hardState.term);
  writer.u16(hardState.vote);
  writer.u32(hardState.incarnation);
  writer.u53(hardState.commit);
}

/** Decodes the output of `encodeMeta`. Malformed input puts the reader into its failed state. */
export function decodeMeta(reader: ByteReader): CheckpointMeta {
  const index = logIndex(reader.u53());
  const entryTerm = term(reader.u53());
  const membership = new Uint8Array(reader.blob());
  const hasHardState = reader.u8() !== 0;
  const hardState = hasHardState ? decodeHardState(reader) : undefined;
  return { index, term: entryTerm, membership, hardState };
}

function decodeHardState(reader: ByteReader): HardState {
  const hardTerm = term(reader.u53());
  const vote = reader.u16();
  return {
    term: hardTerm,
    vote: vote === 0 ? 0 : nodeId(vote),
    incarnation: incarnation(reader.u32()),
    commit: logIndex(reader.u53()),
  };
}

/** Verifies a manifest's header and checksum. Returns the problem, or undefined if there is none. */
export function checkManifest(
  bytes: Uint8Array,
  group: GroupId,
  crc32: Crc32,
): DecodeProblem | undefined {
  const problem = checkFileHeader(bytes, { kind: "manifest", group, number: 0 }, crc32);
  if (problem !== undefined) return problem;
  const end = bytes.length - 4;
  if (end < FILE_HEADER_BYTES) return "is truncated";
  const isIntact = new ByteReader(bytes, end).u32() === crc32(bytes.subarray(0, end));
  return isIntact ? undefined : "is corrupt (checksum mismatch)";
}

/** Decodes and validates a manifest, or returns the problem with it. */
export function decodeManifest(
  bytes: Uint8Array,
  group: GroupId,
  crc32: Crc32,
): Manifest | { readonly problem: DecodeProblem } {
  const fileProblem = checkManifest(bytes, group, crc32);
  if (fileProblem !== undefined) return { problem: fileProblem };
  const reader = new ByteReader(bytes, FILE_HEADER_BYTES, bytes.length - 4);
  const sequence = reader.u53();
  const meta = decodeMeta(reader);
  const pageFiles = decodeFiles(reader);
  const bodySegments = decodeFiles(reader);
  const machineCount = reader.u32();
  const mapCount = reader.u32();
  if (reader.remaining !== (machineCount + mapCount) * UNIT_BYTES) {
    return { problem: "its unit counts do not match its length" };
  }
  const machineUnits = decodeUnits(reader, machineCount);
  const mapUnits = decodeUnits(reader, mapCount);
  if (!reader.ok) return { problem: "is malformed" };
  const manifest = { sequence, meta, pageFiles, bodySegments, machineUnits, mapUnits };
  const problem = checkUnitLocations(manifest);
  return problem === undefined ? manifest : { problem };
}

function decodeFiles(reader: ByteReader): ManifestFile[] {
  const files: ManifestFile[] = [];
  const count = reader.u32();
  for (let i = 0; i < count && reader.ok; i++) {
    files.push({ number: reader.u32(), bytes: reader.u53() });
  }
  return files;
}

function decodeUnits(reader: ByteReader, count: number): UnitTable {
  const table = new UnitTable();
  for (let i = 0; i < count && reader.ok; i++) {
    const key = reader.u53();
    if (table.has(key)) reader.fail();
    const file = reader.u32();
    const position = reader.u32();
    const length = reader.u32();
    table.set(key, { file, position, length, crc: reader.u32() });
  }
  return table;
}

/** Checks that every unit lies inside a page file that the manifest lists. */
function checkUnitLocations(manifest: Manifest): string | undefined {
  const lengths = new Map(manifest.pageFiles.map((file) => [file.number, file.bytes]));
  for (const table of [manifest.machineUnits, manifest.mapUnits]) {
    for (let row = 0; row < table.size; row++) {
      const location = table.locationAt(row);
      const length = lengths.get(location.file);
      if (length === undefined)
        return `has a unit in page file ${location.file}, which it does not list`;
      if (location.position < FILE_HEADER_BYTES || location.position + location.length > length) {
        return `has a unit outside the bounds of page file ${location.file}`;
      }
    }
  }
  return undefined;
}
