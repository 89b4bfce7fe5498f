/** Lists the live message bodies of a log in batches, one index range at a time, to bound memory use. */
import { type LogIndex, logIndex } from "@kqueuey/base";
import type { QueueId, QueueMachine } from "@kqueuey/queue";
import type { BodyRef } from "@kqueuey/storage";

/** The maximum number of bodies in a batch, and the number of entries scanned at a time. */
const BATCH_BODIES_MAX = 256;
const SCAN_ENTRIES = 65_536;

/** References to message bodies of one queue. */
export interface BodyBatch {
  readonly queueId: QueueId;
  readonly refs: readonly BodyRef[];
}

type Machine = Pick<QueueMachine, "visitLiveBodies">;

/** Yields all live bodies up to entry `last`. `progress` receives the scanned fraction of the log, from 0 to 1. */
export function* bodyBatches(
  machine: Machine,
  last: LogIndex,
  progress: (part: number) => void,
): Generator<BodyBatch, void> {
  // Each range needs a pass over all pages, and an old log has millions of ranges without a live body.
  const ranges = new Set([Math.floor(last / SCAN_ENTRIES)]);
  machine.visitLiveBodies({ from: logIndex(0), upTo: last }, (entry) => {
    ranges.add(Math.floor(entry / SCAN_ENTRIES));
  });
  for (const range of [...ranges].sort((a, b) => a - b)) {
    const from = range * SCAN_ENTRIES;
    const upTo = logIndex(from + SCAN_ENTRIES - 1);
    yield* batchesOf(machine, { from: logIndex(from), upTo });
    progress(Math.min(1, upTo / last));
  }
}

function batchesOf(
  machine: Machine,
  range: { readonly from: LogIndex; readonly upTo: LogIndex },
): BodyBatch[] {
  const open = new Map<QueueId, BodyRef[]>();
  const batches: BodyBatch[] = [];
  machine.visitLiveBodies(range, (entry, offset, queueId) => {
    let refs = open.get(queueId);
    if (refs === undefined || refs.length === BATCH_BODIES_MAX) {
      refs = [];
      open.set(queueId, refs);
      batches.push({ queueId, refs });
    }
    refs.push({ entry, offset });
  });
  return batches;
}
