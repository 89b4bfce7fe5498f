/**
 * Repairs a group's Raft log at startup, before the node takes part in Raft. Entries that recovery found corrupt are
 * fetched from peers, so that no quorum counts on a copy that cannot be read. If no peer has an entry:
 *
 * - If only the contents of message bodies are corrupt, the entry stays in the log. This node may have acknowledged it
 *   to a leader, and all the data that the state machine depends on is intact. The bodies count as lost until a peer
 *   supplies them.
 * - If the checkpoint covers the entry, the log starts after it. A follower that needs it is sent a snapshot.
 * - Otherwise the replica cannot continue. It restarts from an empty state and must be readmitted, so it first waits
 *   until a quorum of its peers is able to readmit it.
 */
import { type LogIndex, logIndex } from "@kqueuey/base";
import type { GroupDeps } from "../api/group-deps.ts";
import type { EntryMap } from "../bodies/entry-map.ts";
import { isBodySegment, segmentNumber } from "../bodies/segment-ledger.ts";
import type { SegmentSource } from "../bodies/segment-source.ts";
import { corruptionFailure, type StoreDone } from "../io/store-result.ts";
import type { RecoveredGroup } from "../wal/types.ts";
import { EntryRepairer } from "./entry-repair.ts";
import { createRepairSource } from "./repair-source.ts";

/** Maximum number of concurrent entry repairs. Each entry is at most 8 MiB. */
const CONCURRENT_REPAIRS_MAX = 8;

/** A group's log as recovery found it, before repair. */
export interface RecoveredLog {
  readonly map: EntryMap;
  readonly source: SegmentSource;
  readonly log: RecoveredGroup;
  /** The index of the checkpoint. */
  readonly stateIndex: LogIndex;
  /** The log holds every entry after this index. */
  readonly base: LogIndex;
}

/** Repairs the log and returns the index after which it is readable. Peers' repair requests are served meanwhile. */
export function repairLog(deps: GroupDeps, found: RecoveredLog, done: StoreDone<LogIndex>): void {
  const { map, source, log, stateIndex } = found;
  const { framing, crc32, wal, peers } = deps;
  const sourceDeps = { framing, crc32, map, source, cache: undefined, covered: () => stateIndex };
  peers?.serveFrom(createRepairSource(sourceDeps));
  const repairer = new EntryRepairer({ wal, peers, ...sourceDeps });
  const wanted = log.corruptEntries.filter((index) => {
    const location = map.locate(index);
    return index > found.base && location !== undefined && !isBodySegment(location.segment);
  });
  let base: number = found.base;
  let corrupt: LogIndex | undefined;
  let open = 0;
  const next = (): void => {
    while (open < CONCURRENT_REPAIRS_MAX) {
      const index = wanted.shift();
      if (index === undefined) break;
      open += 1;
      repairer.salvage(index, (data) => {
        open -= 1;
        if (data === undefined && index <= stateIndex) base = Math.max(base, index);
        else if (data === undefined) corrupt ??= index;
        next();
      });
    }
    if (open > 0) return;
    open = Number.POSITIVE_INFINITY;
    if (corrupt === undefined) done({ ok: true, value: logIndex(base) });
    else done({ ok: false, failure: lostEntry(map, corrupt) });
  };
  next();
}

function lostEntry(map: EntryMap, index: LogIndex): ReturnType<typeof corruptionFailure> {
  const location = map.locate(index);
  const where =
    location === undefined
      ? ""
      : ` ${segmentNumber(location.segment)} at offset ${location.position}`;
  return corruptionFailure(
    `WAL segment${where}`,
    `entry ${index} is corrupt, and no other replica has it`,
  );
}
