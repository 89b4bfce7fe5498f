/**
 * Reads and writes the clock anchor file. Cluster time, the clock for leases and delays, does not advance while all
 * nodes are down. An anchor records one instant in both cluster time and the node's wall-clock time, so that a
 * restarted node can estimate the length of the outage. The offset between the two clocks changes only when the wall
 * clock is adjusted, so the file is rarely rewritten.
 *
 * The file's layout is: magic u32 · version u8 · term u53 · cluster time u48 · wall time u48 ·
 * CRC-32 of the preceding bytes. If the file is missing or invalid, the node cannot account for an outage.
 */
import type { ClusterTimeMs, Crc32, GroupId, Term, WallTimeMs } from "@kqueuey/base";
import { ByteReader, ByteWriter, clusterTime, term, wallTime } from "@kqueuey/base";
import type { Disk, ScrubbedFile } from "@kqueuey/storage";
import { readWholeFile, replicaFile, writeWholeFile } from "@kqueuey/storage";

/** "KQCA". */
const MAGIC = 0x4143_514b;
const VERSION = 1;

/** One instant in both cluster time and this node's wall-clock time. */
export interface ClockAnchor {
  /** The term of the leader that provided the cluster time. */
  readonly term: Term;
  readonly clusterMs: ClusterTimeMs;
  /** This node's wall-clock time. */
  readonly wallMs: WallTimeMs;
}

/** The I/O needed to read and write an anchor file. */
export interface AnchorPorts {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

function pathOf(group: GroupId): string {
  return replicaFile(group, `clock-${group}`);
}

/** Encodes the contents of an anchor file. */
export function encodeAnchor(anchor: ClockAnchor, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(MAGIC);
  writer.u8(VERSION);
  writer.u53(anchor.term);
  writer.u48(anchor.clusterMs);
  writer.u48(anchor.wallMs);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** Decodes an anchor file. Returns undefined if it is corrupt or of an unknown version. */
export function decodeAnchor(bytes: Uint8Array, crc32: Crc32): ClockAnchor | undefined {
  const reader = new ByteReader(bytes);
  const isKnown = reader.u32() === MAGIC && reader.u8() === VERSION;
  const at = reader.u53();
  const cluster = reader.u48();
  const wall = reader.u48();
  const checked = bytes.subarray(0, reader.position);
  if (!isKnown || reader.u32() !== crc32(checked) || !reader.ok || reader.remaining > 0) {
    return undefined;
  }
  return { term: term(at), clusterMs: clusterTime(cluster), wallMs: wallTime(wall) };
}

/** Reads the group's anchor. `done` receives undefined if the file is missing or unreadable. */
export function readAnchor(
  ports: AnchorPorts,
  group: GroupId,
  done: (anchor: ClockAnchor | undefined) => void,
): void {
  readWholeFile(ports.disk, pathOf(group), (read) => {
    const bytes = read.ok ? read.value : undefined;
    done(bytes === undefined ? undefined : decodeAnchor(bytes, ports.crc32));
  });
}

/** Describes the group's anchor for the scrub. The file does not exist until the replica has heard from a leader. */
export function scrubbedAnchor(
  group: GroupId,
  crc32: Crc32,
  writer: { readonly hasWritten: boolean; rewrite(): void },
): ScrubbedFile {
  const mayBeMissing = !writer.hasWritten;
  return {
    path: pathOf(group),
    isIntact: (bytes) =>
      bytes === undefined ? mayBeMissing : decodeAnchor(bytes, crc32) !== undefined,
    rewrite: () => writer.rewrite(),
  };
}

/** Replaces the group's anchor atomically. If the write fails, the previous anchor remains. */
export function writeAnchor(
  ports: AnchorPorts,
  to: { readonly group: GroupId; readonly anchor: ClockAnchor },
  done: (ok: boolean) => void,
): void {
  const bytes = encodeAnchor(to.anchor, ports.crc32);
  writeWholeFile(ports.disk, { path: pathOf(to.group), bytes }, (failure) =>
    done(failure === undefined),
  );
}
