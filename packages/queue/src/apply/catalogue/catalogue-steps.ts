/** Applies the steps in which group 0 reserves, confirms and frees the name of a queue. */

import { type GroupId, groupId } from "@kqueuey/base";
import type { QueueId } from "../../format/ids.ts";
import { readCandidates, readPartitionCount } from "../../format/partitions/partition-commands.ts";
import type { CatalogueRecord, Creation } from "../../state/catalogue/catalogue.ts";
import { whyNoNewTopic } from "../../state/catalogue/topic-rules.ts";
import type { Core } from "../../state/core.ts";
import { type Call, finish, hashQueueCommand, reject } from "../call.ts";
import { STATES } from "../dedup/replay.ts";
import { readCreation } from "../queues/queues.ts";
import { deleteManagedQueue, reserveWithManagedQueue, whyNotReservable } from "./managed-queues.ts";
import { needsDivisionByGroup, newGeneration } from "./new-generation.ts";

/** Applies `reserveQueue`. If the name already has a catalogue entry, the outcome describes that entry. */
export function applyReserve(core: Core, call: Call): void {
  if (core.group !== 0) {
    reject(core, call, "wrong-group");
    return;
  }
  const named = groupId(call.u16());
  const { name, creation } = readCreation(call);
  const reader = call.reader();
  const candidates = reader.remaining > 0 ? readCandidates(reader) : [];
  const count = reader.remaining > 0 ? readPartitionCount(reader) : undefined;
  if (count !== undefined && creation.attributes.fifo?.deduplicationScope === "queue") {
    reject(core, call, "wrong-kind");
    return;
  }
  const group = chooseGroup(core, candidates, creation) ?? named;
  const existing = core.catalogue.byName(name);
  const reason =
    existing === undefined
      ? (whyNoNewTopic(core.catalogue, name, group) ?? whyNotReservable(core, name, creation))
      : undefined;
  if (reason !== undefined) {
    reject(core, call, reason);
    return;
  }
  const record = existing ?? reserveWithManagedQueue(core, { name, group, creation });
  if (existing === undefined && count !== undefined) {
    const isByGroup = needsDivisionByGroup(core, creation.attributes);
    const partitions = newGeneration(core, {
      before: [],
      count,
      candidates,
      version: 1,
      isByGroup,
    });
    core.catalogue.nextQueueId += count;
    core.catalogue.setRemote(record, undefined, partitions);
  }
  hashQueueCommand(core, call, record.queueId);
  completeReserve(call, record, existing === undefined);
}

/**
 * Returns the candidate group with the fewest queues, if there is any. A tie goes to the group of the
 * dead-letter queue, where dead-lettering takes a single step, and otherwise to the earlier candidate.
 */
function chooseGroup(
  core: Core,
  candidates: readonly GroupId[],
  { attributes }: Creation,
): GroupId | undefined {
  let best: GroupId | undefined;
  let fewest = Number.POSITIVE_INFINITY;
  for (const group of candidates) {
    const count = core.catalogue.remotes.loadOf(group);
    if (count < fewest || (count === fewest && group === attributes.deadLetter?.group)) {
      best = group;
      fewest = count;
    }
  }
  return best;
}

function completeReserve(call: Call, record: CatalogueRecord, created: boolean): void {
  const retryRecord = call.beginRecord();
  retryRecord?.u48(record.queueId);
  retryRecord?.u16(record.group);
  retryRecord?.u32(record.placement);
  retryRecord?.u8(STATES.indexOf(record.state));
  retryRecord?.u8(created ? 1 : 0);
  if (!call.needsOutcome) return;
  call.outcome = {
    kind: "reserved",
    queueId: record.queueId,
    group: record.group as GroupId,
    placement: record.placement,
    state: record.state,
    created,
    replayed: false,
  };
}

/** Applies `confirmQueue`, `markDeleting` or `forgetQueue`. All three are idempotent. */
export function applyCatalogueStep(core: Core, call: Call): void {
  if (core.group !== 0) {
    reject(core, call, "wrong-group");
    return;
  }
  const record = core.catalogue.byId(call.queueId as QueueId);
  if (record === undefined) {
    if (call.kind === "forgetQueue") {
      finish(call, false);
      return;
    }
    reject(core, call, "queue-not-found");
    return;
  }
  hashQueueCommand(core, call, record.queueId);
  core.queueChanges += 1;
  if (call.kind === "confirmQueue") {
    if (record.state === "deleting") {
      reject(core, call, "wrong-state");
      return;
    }
    const changed = record.state === "reserved";
    if (changed) core.catalogue.setState(record, "active");
    finish(call, changed);
    return;
  }
  if (call.kind === "markDeleting") {
    const changed = record.state !== "deleting";
    if (changed) core.catalogue.setState(record, "deleting");
    deleteManagedQueue(core, record);
    finish(call, changed);
    return;
  }
  if (record.state !== "deleting") {
    reject(core, call, "wrong-state");
    return;
  }
  core.catalogue.remove(record);
  finish(call, true);
}
