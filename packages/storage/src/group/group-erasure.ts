/** The part of a pass of erasure (see node/eraser.ts) that replaces one group's checkpoint and body segments. */
import type { LiveBodies } from "../api/store-types.ts";
import { EXACT_BLOCK } from "../bodies/body-block.ts";
import type { Compactor } from "../bodies/compactor.ts";
import { LiveOffsets } from "../bodies/live-offsets.ts";
import { bodySegmentRef, type SegmentRef } from "../bodies/segment-ledger.ts";
import type { DirectoryEntry, Disk } from "../io/disk.ts";
import { FILE_HEADER_BYTES, numberedName } from "../io/file-header.ts";
import type { Components } from "./components.ts";

const REFERENCES_PER_STEP = 8_192;

/** A loaded group. It is valid until its repairer has stopped. */
export interface ErasureTarget extends Components {
  readonly disk: Disk;
  readonly compactor: Compactor;
  readonly live: LiveBodies;
  compact(ref: SegmentRef): boolean;
}

/** Yields after each step, with the size of the checkpoint that the step has completed, or 0. */
export function* eraseGroupFiles(target: ErasureTarget): Generator<number, void> {
  const { generation, checkpointer, source, map } = target;
  // Page files keep the earlier versions of their units, with results and excerpts of bodies.
  while (checkpointer.running) yield 0;
  generation.isRewriteDue = generation.meta !== undefined;
  while (generation.isRewriteDue || checkpointer.running) yield 0;
  yield generation.pageFiles().reduce((sum, { bytes }) => sum + bytes, 0);

  yield* closeBodySegments(target);
  const segments = source.bodySegments();
  const fileBytes = yield* fileSizes(target);
  for (const { number } of segments) {
    const ref = bodySegmentRef(number);
    // After a crash, a file can be longer than the manifest states.
    const isFull =
      fileBytes.get(numberedName("bodies", number)) ===
      FILE_HEADER_BYTES + map.ledger.liveBytes(ref);
    if (isFull && (yield* hasOnlyLiveBodies(target, ref))) continue;
    while (source.has(ref)) {
      if (map.ledger.bodyEntries(ref) > 0) target.compact(ref);
      yield 0;
    }
  }
  // The bodies from the WAL will probably end sooner, so they must not share a file with these.
  yield* closeBodySegments(target);
}

function* closeBodySegments({ compactor, repairer }: ErasureTarget): Generator<number, void> {
  while (compactor.running || !repairer.closeSegment()) yield 0;
  compactor.closeTarget();
}

function* fileSizes({ disk, generation }: ErasureTarget): Generator<number, Map<string, number>> {
  const listing: { files?: readonly DirectoryEntry[] } = {};
  disk.list(generation.folder, (listed) => {
    listing.files = listed.ok ? listed.value : [];
  });
  while (listing.files === undefined) yield 0;
  return new Map(listing.files.map(({ name, bytes }) => [name, bytes]));
}

/** The entry map counts references, and the copies of a published message share a body, so this counts offsets. */
function* hasOnlyLiveBodies(
  { map, live }: ErasureTarget,
  ref: SegmentRef,
): Generator<number, boolean> {
  const liveOffsets = new LiveOffsets(map, live);
  for (const number of map.chunkNumbersOf(ref)) {
    const entries = [...map.bodyEntries(number)].filter(({ location }) => location.segment === ref);
    if (entries.some(({ location }) => location.kind !== EXACT_BLOCK)) return false;
    const batches = entries.filter(({ total }) => total > 1);
    let references = 0;
    for (let batch = batches.shift(); batch; batch = batches.shift()) {
      const offsets = liveOffsets.find([batch], batches).get(batch.index);
      if (new Set(offsets).size < batch.total) return false;
      references += batch.live;
      if (references < REFERENCES_PER_STEP) continue;
      references = 0;
      yield 0;
    }
    yield 0;
  }
  return true;
}
