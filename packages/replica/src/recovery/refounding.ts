/**
 * Builds the entries with which the founder of a new era continues its log. They bring the group's queues to their
 * definitions in group 0 before the group serves any request, whichever changes the survivor has missed.
 */
import { assert, ByteWriter, clusterTime, must, type WallTimeMs, wallTime } from "@kqueuey/base";
import {
  EntryBuilder,
  encodeInitCluster,
  encodeRaiseLevel,
  encodeRecoverGroup,
  encodeSetLayout,
  encodeSyncQueue,
  NO_REQUEST_ID,
  type QueueMachine,
} from "@kqueuey/queue";
import type { Refounding } from "@kqueuey/raft";
import { eraOfPlacement, startOfEra } from "../layout/era.ts";
import {
  encodePlacement,
  type GroupPlacement,
  type Layout,
  METADATA_GROUP,
} from "../layout/layout.ts";

/** The founder's replica of group 0, which has applied the layout that begins the era. */
export interface RefoundingSource {
  readonly metadata: Pick<QueueMachine, "secret" | "level" | "remoteQueues">;
  readonly layout: Layout;
  readonly wallMs: WallTimeMs;
}

type Encoder = (writer: ByteWriter) => void;

/** Returns the first entries of the placement's era. */
export function refoundingOf(placement: GroupPlacement, source: RefoundingSource): Refounding {
  const { metadata, layout, wallMs } = source;
  const { term, incarnation, shipment } = startOfEra(eraOfPlacement(placement));
  const recover = {
    shipmentFloor: shipment,
    targets: [METADATA_GROUP, ...layout.groups.map(({ id }) => id)],
    queueIds: metadata.remoteQueues.entriesOf(placement.id).map(({ queueId }) => queueId),
  };
  const commands: Encoder[] = [
    ...definitions(placement, metadata),
    ...retirements(metadata),
    (writer) => encodeRecoverGroup(writer, recover),
  ];
  return { term, incarnation, batch: entriesOf(commands, wallMs) };
}

/** Returns the entries that give an empty state machine the group's queues, without any messages. */
export function emptyGroupEntries(
  placement: GroupPlacement,
  metadata: RefoundingSource["metadata"],
): readonly Uint8Array[] {
  return entriesOf(definitions(placement, metadata), wallTime(0));
}

function entriesOf(commands: Iterable<Encoder>, wallMs: WallTimeMs): readonly Uint8Array[] {
  // Cluster time must stand still, so that no lease expires and counts as a failed delivery before it is undone.
  const stamp = { clusterTimeMs: clusterTime(0), wallTimeMs: wallMs };
  const builder = new EntryBuilder();
  const batch: Uint8Array[] = [];
  for (const encode of commands) {
    const writer = new ByteWriter();
    encode(writer);
    if (builder.append(writer.view(), 1) !== undefined) continue;
    batch.push(builder.finish(stamp));
    assert(builder.append(writer.view(), 1) !== undefined, "a command fits into an empty entry");
  }
  batch.push(builder.finish(stamp));
  return batch;
}

/**
 * A survivor may still have a drained partition with the id of its queue. `recoverGroup` would list that id as deleted,
 * and the group would send no more dead letters to the queue.
 */
function* retirements({ remoteQueues }: RefoundingSource["metadata"]): Iterable<Encoder> {
  const retirement = { version: 1, createdBelow: 0, queue: undefined, isRetirement: true } as const;
  for (const queueId of remoteQueues.idsWithoutPartition())
    yield (writer) => encodeSyncQueue(writer, { queueId, ...retirement });
}

function* definitions(
  placement: GroupPlacement,
  metadata: RefoundingSource["metadata"],
): Iterable<Encoder> {
  const { level, remoteQueues } = metadata;
  const requestId = NO_REQUEST_ID;
  const secret = must(metadata.secret, "a cluster with a layout has a secret");
  yield (writer) => encodeInitCluster(writer, { requestId, secret });
  yield (writer) => encodeRaiseLevel(writer, { requestId, level });
  yield (writer) => encodeSetLayout(writer, encodePlacement(placement));
  for (const { queueId } of remoteQueues.entriesOf(placement.id)) {
    const sync = remoteQueues.syncCommand(queueId);
    // The usual `createdBelow` would make the group reject the other queues that it lacks.
    if (sync !== undefined) yield (writer) => encodeSyncQueue(writer, { ...sync, createdBelow: 0 });
  }
}
