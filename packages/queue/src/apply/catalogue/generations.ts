/**
 * Applies the commands in group 0 that add a generation of partitions and take it through its stages. An earlier
 * generation is sealed only after every partition of the new one exists, so a send that is turned away always has a
 * partition to go to.
 */

import type { GroupId } from "@kqueuey/base";
import type { RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import type { RejectionReason } from "../../format/commands/outcome.ts";
import type { QueueId } from "../../format/ids.ts";
import { GENERATION_MAX, GENERATIONS_MAX } from "../../format/limits.ts";
import {
  generationsOf,
  PARTITION_STAGES,
  type Partition,
} from "../../format/partitions/partition.ts";
import { readDrainStep, readPartitionQueue } from "../../format/partitions/partition-commands.ts";
import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import { isTopicName } from "../../format/queues/topic-names.ts";
import type { CatalogueRecord } from "../../state/catalogue/catalogue.ts";
import type { Core } from "../../state/core.ts";
import { COUNTER_MAX } from "../../state/counter-clock.ts";
import type { QueueState } from "../../state/queue.ts";
import { findSetting, PAUSE_SETTING_PREFIX } from "../../state/settings.ts";
import { type Call, finish, hashQueueCommand, reject } from "../call.ts";
import { needsOnePartition, withoutRemovedLimits } from "./limit-conflicts.ts";
import { needsDivisionByGroup, newGeneration } from "./new-generation.ts";

/** Applies `partitionQueue`. */
export function applyPartitionQueue(core: Core, call: Call): void {
  const command = readPartitionQueue(call.reader());
  const { count, narrowsDeduplication, candidates } = command;
  const record = core.catalogue.byId(call.queueId as QueueId);
  const local = record?.remote === undefined ? core.queues.get(call.queueId) : undefined;
  const remote = record?.remote ?? (local && remoteOf(core, local));
  if (record?.state !== "active" || remote === undefined) {
    reject(core, call, "queue-not-found");
    return;
  }
  const before = record.partitions ?? [ownPartition(record.queueId, record.group, remote)];
  const newest = before.at(-1);
  if (!needsNewGeneration(record, newest, command)) {
    finish(call, false);
    return;
  }
  const kept = withoutRemovedLimits(remote.definition.attributes, command);
  const { fifo, jobs } = kept;
  const hasOtherCount = command.keepsCount === true && newest?.count !== count;
  if (hasOtherCount || (count > 1 && needsOnePartition(core, jobs))) {
    reject(core, call, "not-as-expected");
    return;
  }
  const isWide = fifo?.deduplicationScope === "queue" && !narrowsDeduplication;
  const version = remote.version + 1;
  const isByGroup =
    command.isByGroup === true || needsDivisionByGroup(core, remote.definition.attributes);
  const added = newGeneration(core, { before, count, candidates, version, isByGroup });
  const reason = isWide ? "wrong-kind" : whyNotAdded(record, before, added);
  if (reason !== undefined) {
    reject(core, call, reason);
    return;
  }
  if (local !== undefined) {
    core.touch(local);
    local.synced = { version: remote.version, purges: 0, isPaused: false };
  }
  const attributes = {
    ...kept,
    fifo: fifo && ({ ...fifo, deduplicationScope: "messageGroup" } as const),
  };
  const definition = { ...remote.definition, attributes, modifiedAtMs: core.wall };
  core.catalogue.nextQueueId += count;
  core.catalogue.setRemote(record, { ...remote, definition, version }, [...before, ...added]);
  changed(core, call);
}

function needsNewGeneration(
  { name, remote }: CatalogueRecord,
  newest: Partition | undefined,
  { count, isByGroup, narrowsDeduplication }: ReturnType<typeof readPartitionQueue>,
): boolean {
  if (newest?.count !== count || newest.group === 0) return true;
  if (isByGroup === true && count > 1 && newest.isByGroup !== true) return true;
  // SNS lets a topic change its deduplication scope without any other change.
  const isWide = remote?.definition.attributes.fifo?.deduplicationScope === "queue";
  return isWide && narrowsDeduplication && isTopicName(name);
}

/** Applies `confirmSync` for a partition. Returns true if the queue's deletion is complete with it. */
export function confirmPartition(
  core: Core,
  record: CatalogueRecord,
  { remote, id, version }: { remote: RemoteQueue; id: QueueId; version: number },
): boolean {
  let partitions = (record.partitions ?? []).map((each): Partition => {
    if (each.queueId !== id) return each;
    const isSealed = each.stage === "sealing" && version >= each.awaited;
    return { ...each, confirmed: version, stage: isSealed ? "sealed" : each.stage };
  });
  if (record.state === "deleting") {
    core.catalogue.setRemote(record, remote, partitions);
    return partitions.every(({ confirmed }) => confirmed === remote.version);
  }
  let next = remote;
  const created = partitions.filter(({ stage }) => stage === "creating");
  // A new partition must not describe the queue as it was before a change that an older one has already shown.
  if (created.length > 0 && created.every(({ confirmed }) => confirmed === remote.version)) {
    if (created.length < partitions.length) next = { ...remote, version: remote.version + 1 };
    const { attributes } = remote.definition;
    const isLimited = created[0]?.isByGroup === true || needsDivisionByGroup(core, attributes);
    const keepsGroups = ({ count }: Partition): boolean =>
      attributes.fifo === undefined ? isLimited && count === 1 : core.rules.sealKeepsFifoGroups;
    partitions = partitions.map((each) => opened(each, next.version, keepsGroups(each)));
    if (record.state === "reserved") core.catalogue.setState(record, "active");
  }
  core.catalogue.setRemote(record, withConfirmed(next, partitions), partitions);
  return false;
}

/** Applies `advancePartition`. A step that the partition has passed, or is not ready for, changes nothing. */
export function applyAdvancePartition(core: Core, call: Call): void {
  const step = readDrainStep(call.reader());
  const { catalogue } = core;
  const found = catalogue.partition(call.queueId as QueueId);
  const remote = found?.record.remote;
  if (found?.record.state !== "active" || remote === undefined) {
    finish(call, false);
    return;
  }
  const { record, partition } = found;
  const { stage, group, queueId } = partition;
  const isDue =
    step === "removed"
      ? stage === "finished"
      : isBetween(stage, "sealed", step) &&
        // Only this bound protects a deleted partition from a late copy of its creation.
        (step === "quiet" || catalogue.lowestReservedId(group) > queueId);
  if (!isDue) {
    finish(call, false);
    return;
  }
  const partitions = (record.partitions ?? []).flatMap((each) => {
    if (each !== partition) return [each];
    return step === "removed" ? [] : [{ ...each, stage: step }];
  });
  catalogue.setRemote(record, withConfirmed(remote, partitions), partitions);
  changed(core, call);
}

function isBetween(
  stage: Partition["stage"],
  from: Partition["stage"],
  before: Partition["stage"],
): boolean {
  const position = PARTITION_STAGES.indexOf(stage);
  return position >= PARTITION_STAGES.indexOf(from) && position < PARTITION_STAGES.indexOf(before);
}

/** Returns a partition's state once the generation that was being created opens. */
function opened(partition: Partition, version: number, keepsGroups: boolean): Partition {
  if (partition.stage === "creating") return { ...partition, stage: "open" };
  if (partition.stage !== "open") return partition;
  return {
    ...partition,
    stage: "sealing",
    awaited: version,
    ...(keepsGroups && { isByGroup: true }),
  };
}

/**
 * Callers get their replies when the confirmed version reaches theirs. It stands still during a change of generation,
 * so that a node with an older list finds a sealed partition as soon as anyone has been told of the change.
 */
function withConfirmed(remote: RemoteQueue, partitions: readonly Partition[]): RemoteQueue {
  if (partitions.some(({ stage }) => stage === "creating" || stage === "sealing")) return remote;
  const needed = partitions.filter(({ stage }) => stage !== "finished");
  return { ...remote, confirmed: Math.min(...needed.map(({ confirmed }) => confirmed)) };
}

function whyNotAdded(
  { name }: CatalogueRecord,
  before: readonly Partition[],
  added: readonly Partition[],
): RejectionReason | undefined {
  if (name.startsWith(SETTING_PREFIX)) return "wrong-group";
  if (before.some(({ stage }) => stage === "creating" || stage === "sealing")) return "wrong-state";
  const isExhausted = added.some(
    ({ generation, firstNumber }) => generation > GENERATION_MAX || firstNumber > COUNTER_MAX,
  );
  return isExhausted || generationsOf(before).length >= GENERATIONS_MAX
    ? "limit-reached"
    : undefined;
}

/** Returns the definition of a queue that has been in group 0 until now. */
function remoteOf(core: Core, queue: QueueState): RemoteQueue {
  const { attributes, extra, tags, createdAtMs, modifiedAtMs, purgedAtMs } = queue;
  const paused = Number(findSetting(core, `${PAUSE_SETTING_PREFIX}${queue.id}`));
  const pausedAtMs = paused >= 0 ? Math.min(Math.floor(paused), core.wall) : undefined;
  const definition = { attributes, extra, tags, createdAtMs, modifiedAtMs, pausedAtMs, purges: 0 };
  return { definition, version: 1, confirmed: 1, purgedAtMs };
}

/** Describes a queue that has not been partitioned as its own first partition. */
function ownPartition(queueId: QueueId, group: GroupId, { confirmed }: RemoteQueue): Partition {
  const position = { generation: 0, index: 0, count: 1 };
  return { queueId, group, stage: "open", firstNumber: 1, awaited: 0, confirmed, ...position };
}

function changed(core: Core, call: Call): void {
  core.queueChanges += 1;
  hashQueueCommand(core, call, call.queueId);
  finish(call, true);
}
