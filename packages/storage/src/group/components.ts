/** Creates the components of a group's store, and finds the body segments that none of them is using. */

import type { GroupDeps } from "../api/group-deps.ts";
import type { CheckpointMeta, LiveBodies } from "../api/store-types.ts";
import { BodyReader } from "../bodies/body-reader.ts";
import { Compactor } from "../bodies/compactor.ts";
import type { EntryCache } from "../bodies/entry-cache.ts";
import type { EntryMap } from "../bodies/entry-map.ts";
import { EntrySlices, type SliceMemory } from "../bodies/entry-slices.ts";
import { bodySegmentRef, type SegmentRef } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import { Checkpointer, type CheckpointerDeps } from "../checkpoint/checkpointer.ts";
import type { Generation } from "../checkpoint/generation.ts";
import type { StoreFailure } from "../io/store-result.ts";
import { BodyRepairer } from "../repair/body-repair.ts";
import { createRepairSource } from "../repair/repair-source.ts";
import type { OpenedGroup } from "./log-recovery.ts";
import { LogTail } from "./log-tail.ts";

/**
 * An entry without live bodies keeps an empty block until the next checkpoint. If those blocks and the file's header
 * counted as garbage, their segment would be compacted again and again.
 */
const EMPTY_BLOCK_BYTES_MAX = 40;

/** The components that are rebuilt when a snapshot replaces the group's state. */
export interface Components {
  readonly generation: Generation;
  readonly map: EntryMap;
  readonly source: SegmentSource;
  readonly reader: BodyReader;
  readonly slices: EntrySlices;
  readonly tail: LogTail;
  readonly checkpointer: Checkpointer;
  readonly repairer: BodyRepairer;
}

/** A body segment that is not being read by a compaction, written, or held for a manifest. */
export interface IdleBodySegment {
  readonly ref: SegmentRef;
  readonly bytes: number;
  /** An estimate of what a compaction would write. */
  readonly liveBytes: number;
}

/** What the components need from the store, which outlives them. */
interface StoreDeps {
  readonly cache: EntryCache;
  readonly sliceMemory: SliceMemory;
  readonly live: () => LiveBodies | undefined;
  readonly isPlanningSnapshot: () => boolean;
  readonly checkpointCorrupt: () => void;
  readonly published: (meta: CheckpointMeta) => void;
  readonly failed: (failure: StoreFailure) => void;
}

/** Creates the components for a recovered state or an installed snapshot. */
export function createComponents(
  groupDeps: GroupDeps,
  opened: Omit<OpenedGroup, "recovered">,
  store: StoreDeps,
): Components {
  const { generation, map, source, log } = opened;
  const { wal, group, crc32, framing, disk, reserve } = groupDeps;
  const { cache, sliceMemory, live, published, failed } = store;
  const covered = (): number => generation.meta?.index ?? 0;
  const deps = { map, cache, source, framing, crc32, covered };
  const repairer = new BodyRepairer({
    ...deps,
    ...groupDeps,
    folder: generation.folder,
    live,
    wantedOf: (index) => reader.wantedOf(index),
    nextSequence: () => checkpointer.nextSequence,
    changed: () => reader.forget(),
    failed,
  });
  generation.onCorruption = (corruption) => {
    // The files of a store that has stopped or was replaced may have been deleted.
    if (repairer.isStopped) return;
    groupDeps.rewriting?.(corruption);
    store.checkpointCorrupt();
  };
  const slices = new EntrySlices(deps, sliceMemory);
  const reader: BodyReader = new BodyReader({ repairer, slices, ...deps });
  groupDeps.peers?.serveFrom(createRepairSource(deps));
  const checksumOf = slices.checksumOf.bind(slices);
  const tail = new LogTail(
    { wal, group, failed, checksumOf, repairer: repairer.entries, ...deps },
    log,
  );
  const checkpointerDeps: CheckpointerDeps = {
    disk,
    crc32,
    reserve,
    generation,
    map,
    durableIndex: () => tail.durableIndex,
    bodySegments: () => source.bodySegments(),
    published,
    mayReleaseDead: (number) => reader.isPast(number) && !store.isPlanningSnapshot(),
    lastRead: () => reader.lastNumber,
    failed,
  };
  const checkpointer = new Checkpointer(checkpointerDeps);
  return { generation, map, source, reader, slices, tail, checkpointer, repairer };
}

/** Creates the compactor, which needs the live bodies of the restored state machine. */
export function createCompactor(
  deps: GroupDeps,
  components: Components,
  live: LiveBodies,
  failed: StoreDeps["failed"],
): Compactor {
  const { map, source, generation, reader, checkpointer, repairer } = components;
  const { disk, crc32, group, framing, reserve, limits } = deps;
  return new Compactor({
    disk,
    crc32,
    group,
    framing,
    reserve,
    map,
    source,
    live,
    folder: generation.folder,
    segmentBytesMax: limits.bodySegmentBytes,
    minFreeBytes: limits.reserveBytes / 2,
    lastRead: () => reader.lastNumber,
    readsPast: (number) => reader.isPast(number),
    nextSequence: () => checkpointer.nextSequence,
    failed,
    repairer,
  });
}

/** Lists a group's idle body segments. */
export function findIdleBodySegments(
  { map, source, generation, repairer }: Components,
  compactor: Compactor,
): readonly IdleBodySegment[] {
  const idle: IdleBodySegment[] = [];
  for (const { number, bytes } of source.bodySegments()) {
    const ref = bodySegmentRef(number);
    if (ref === compactor.writing || ref === compactor.reading) continue;
    if (ref === repairer.writing) continue;
    if (source.isHeld(ref, generation.sequence)) continue;
    const overhead = map.ledger.bodyEntries(ref) * EMPTY_BLOCK_BYTES_MAX;
    idle.push({ ref, bytes, liveBytes: map.ledger.liveBytes(ref) + overhead });
  }
  return idle;
}
