/** Builds a snapshot without message bodies from given units, so that a test can install any state at any index. */
import { ByteWriter, type Crc32, type GroupId } from "@kqueuey/base";
import type { CheckpointMeta, CheckpointUnit } from "../api/store-types.ts";
import { encodeManifest } from "../checkpoint/manifest.ts";
import { encodeUnitRecord } from "../checkpoint/page-format.ts";
import { UnitDelta, UnitTable } from "../checkpoint/unit-table.ts";
import { encodeFileHeader } from "../io/file-header.ts";
import { DIGEST_BYTES, encodeRoot, type SnapshotFile } from "./snapshot-root.ts";

const PAGE_FILE = 1;

/** Returns the arguments for `beginInstall` and `accept`. The units must fit into one chunk. */
export function buildSnapshot(
  group: GroupId,
  { meta, units }: { readonly meta: CheckpointMeta; readonly units: readonly CheckpointUnit[] },
  { crc32, digest }: { readonly crc32: Crc32; readonly digest: (bytes: Uint8Array) => Uint8Array },
): { readonly manifest: Uint8Array; readonly chunks: readonly Uint8Array[] } {
  const writer = new ByteWriter();
  const [table, delta] = [new UnitTable(), new UnitDelta()];
  writer.raw(encodeFileHeader({ kind: "pages", group, number: PAGE_FILE }, crc32));
  for (const unit of units) {
    const { header, length, crc } = encodeUnitRecord("machine", unit, crc32);
    table.set(unit.key, { file: PAGE_FILE, position: writer.length, length, crc });
    writer.raw(header);
    writer.raw(unit.bytes);
  }
  const pages = writer.take();

  const pageFiles = [{ number: PAGE_FILE, bytes: pages.length }];
  const head = { sequence: 1, meta, pageFiles, bodySegments: [] };
  const views = [
    { table, delta },
    { table: new UnitTable(), delta },
  ] as const;
  for (const slice of encodeManifest(group, { head, units: views }, crc32)) writer.raw(slice);
  const manifest = writer.take();

  const chunks = [manifest, pages];
  const files: SnapshotFile[] = [
    { kind: "manifest", number: 0, length: manifest.length },
    { kind: "pages", number: PAGE_FILE, length: pages.length },
  ];
  for (const chunk of chunks) writer.raw(digest(chunk).subarray(0, DIGEST_BYTES));
  return { manifest: encodeRoot(group, { meta, files, digests: writer.take() }, crc32), chunks };
}
