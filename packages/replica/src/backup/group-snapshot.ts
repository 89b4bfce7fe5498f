/**
 * One group's share of a backup, as numbered parts: first the chunks of its snapshot, and then its archived
 * deduplication keys, which are kept outside the replicated state. A part with keys has this layout:
 *
 *     u48 cluster time before the period's first record · u48 cluster time after its last record · the records
 */
import { ByteWriter, type ClusterTimeMs, type GroupId } from "@kqueuey/base";
import type { ArchivedPeriod } from "@kqueuey/queue";
import type { SnapshotSender, StoreDone } from "@kqueuey/storage";
import type { SnapshotOffer } from "../wire/backup-message.ts";

const TIMES_BYTES = 12;

/** One group's share of a backup. */
export interface GroupSnapshot extends SnapshotOffer {
  readonly group: GroupId;
  /** Reads one of the `chunkCount + keyCount` parts. It must be called within an engine run. */
  read(part: number, done: StoreDone<Uint8Array>): void;
}

/**
 * Combines a local snapshot with the periods of keys that had ended by `time`, the snapshot's cluster time. Later
 * keys may belong to messages that the snapshot lacks.
 */
export function groupSnapshotOf(
  group: GroupId,
  { sender, time }: { readonly sender: SnapshotSender; readonly time: ClusterTimeMs },
  periods: Iterable<ArchivedPeriod>,
): GroupSnapshot {
  const keys = [...periods]
    .filter(({ of, endedAt }) => of === "keys" && endedAt <= time)
    .flatMap(({ startedAt, endedAt, chunks }) =>
      chunks.map((records) => ({ startedAt, endedAt, records })),
    );
  const { chunkCount, manifest, bytes } = sender;
  const read: GroupSnapshot["read"] = (part, done) => {
    const key = keys[part - chunkCount];
    if (part < chunkCount) sender.readChunk(part, done);
    else if (key === undefined) {
      done({ ok: false, failure: { code: "closed", message: `the snapshot has no part ${part}` } });
    } else {
      const writer = new ByteWriter(TIMES_BYTES + key.records.length);
      writer.u48(key.startedAt);
      writer.u48(key.endedAt);
      writer.raw(key.records);
      done({ ok: true, value: writer.take() });
    }
  };
  const keyBytes = keys.reduce((sum, { records }) => sum + TIMES_BYTES + records.length, 0);
  const { index } = sender.meta;
  return { group, index, manifest, chunkCount, bytes, keyCount: keys.length, keyBytes, read };
}
