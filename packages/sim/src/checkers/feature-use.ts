/**
 * Tells which features took effect in the committed logs of a run. A campaign counts the runs with each feature,
 * because a plan that merely allows a feature proves nothing about it.
 */
import type { GroupId } from "@kqueuey/base";
import type { Auditor } from "../auditor/auditor.ts";
import type { Parent } from "../auditor/jobs/fan-in-model.ts";
import type { SendOptions } from "../auditor/jobs/job-commands.ts";
import type { ScanRecord } from "../auditor/jobs/job-model.ts";
import type { Grant, Message, Queue } from "../auditor/model.ts";
import { leftBy } from "../auditor/move-tasks.ts";
import { isBatchKey } from "../auditor/request-table.ts";
import { isRow } from "../auditor/stored-batch.ts";
import type { ClaimOutcome } from "../history/event.ts";
import { JOB_QUEUE_PREFIX } from "../workload/jobs/job-plan.ts";
import type { GroupAudit } from "./observed-groups.ts";

/** Whether the model of one group shows a feature. */
type Evidence = (auditor: Auditor) => boolean;

const FEATURES: Readonly<Record<string, Evidence>> = {
  jobs: hasMessage(({ queue }) => queue.name.startsWith(JOB_QUEUE_PREFIX)),
  topics: hasCopy(() => true),
  partitions: hasMessage(({ queue }) => isPartition(queue)),
  "follow-up messages that stay in their partition": hasMessage(
    ({ queue, body, isMoved, departures }) =>
      isPartition(queue) && body.startsWith("follow-up-") && !isMoved && departures.length === 0,
  ),
  "FIFO queues": hasMessage(({ queue }) => queue.fifo !== undefined),
  "fair queues": ({ fairRules }) => fairRules.choices.length > 0,
  "dead letters": hasMessage(({ source }) => source !== 0),
  "managed dead-letter queues": hasMessage(({ source, queue }) => source !== 0 && queue.isManaged),
  "letters below a retention mark": ({ allQueues }) =>
    [...allQueues.values()].some(({ hasSparedMessages }) => hasSparedMessages),
  "move tasks": ({ moves }) => moves.all.some(({ moved }) => moved > 0),
  "redrives that leave live messages": hasLeft("not-dead-letter"),
  "redrives that leave letters of deleted sources": hasLeft("source-deleted"),
  "redrives whose destination is deleted": hasLeft("refused"),
  "redrives that leave letters in flight": hasLeft("busy"),
  schedules: ({ schedules }) => schedules.runs.length > 0,
  "stored batches": hasMessage(({ entry, offset }, auditor) =>
    isRow(auditor.at(entry)?.entry.data ?? new Uint8Array(0), offset),
  ),
  "range tombstones": ({ rangeTombstones }) => rangeTombstones > 0,
  "earlier receipts": ({ rules }) => rules.earlierReceipts > 0,
  "last attempts of workers": hasGrant(({ worker }) => worker?.isLastAttempt === true),
  "lease graces": hasGrant(({ worker }) => (worker?.graces ?? 0) > 0),
  interruptions: hasMessage(({ interruptions }) => interruptions > 0),
  "batch keys": ({ executions }) =>
    [...executions].some(
      ([key, all]) => isBatchKey(key) && all.some(({ outcome }) => outcome.kind === "sent"),
    ),
  "unique slots": ({ allQueues }) =>
    [...allQueues.values()].some(({ jobs }) => jobs.duplicates.length > 0),
  "parents released by their children": hasParent(
    ({ total, end }) => total > 0 && end?.how === "released",
  ),
  "parents released with claimed places": hasParent(
    ({ total, sentTotal, end }) => total > sentTotal && end?.how === "released",
  ),
  "repeated claims": hasClaim("found"),
  "claims that closed parents refuse": hasClaim("closed"),
  "cancelled children of closed parents": hasScan(
    ({ step, cancelled }) => step.parents.length > 0 && cancelled > 0,
  ),
  "message ownership": hasMessage(({ job }) => job?.owner !== undefined),
  "publishes with keys": ({ topics }) =>
    [...topics.all.values()].some(({ publications }) =>
      publications.some(({ key }) => key !== undefined),
    ),
  "publishes with delays": hasCopy(({ delayMs = 0 }) => delayMs > 0),
  "publishes with priorities": hasCopy(({ priority }) => priority !== "normal"),
  "resumed groups of standard queues": hasQueue((queue) => !queue.fifo && servesAfterPause(queue)),
  "resumed groups of FIFO queues": hasQueue((queue) => !!queue.fifo && servesAfterPause(queue)),
  "resumed groups of partitions": hasQueue(
    (queue) => isPartition(queue) && servesAfterPause(queue),
  ),
  "lifted holds": hasQueue(({ jobs }) => jobs.hasLiftedHold),
  "lifted holds of partitions": hasQueue((queue) => isPartition(queue) && queue.jobs.hasLiftedHold),
  "limits of several groups": ({ jobSettings }) =>
    jobSettings.some(({ jobs }) => jobs.groupOverrides.size > 2),
  "cancelled groups": hasScan(({ step, cancelled }) => step.groups.length > 0 && cancelled > 0),
  "cancelled groups with running jobs": hasScan(
    ({ step, leases }) => step.groups.length > 0 && leases > 0,
  ),
  "cancelled dead letters of groups": hasScan(
    ({ step, cancelled }) => step.sources.length > 0 && cancelled > 0,
  ),
  "debts of rates in costs": hasQueue(({ jobs }) => jobs.hasHadDebt),
  "dead letters with costs": hasCost(({ source }) => source !== 0),
  "redrives with costs": hasCost(
    ({ body, isMoved, source }) => isMoved && source === 0 && body.startsWith("send-"),
  ),
  "follow-up messages with costs": hasCost(({ body }) => body.startsWith("follow-up-")),
  "schedules with costs": hasCost(({ body }) => body.startsWith("tick-")),
  "publishes with costs": hasCopy(({ cost }) => cost !== undefined),
};

/** The names of all features. */
export const USED_FEATURES: readonly string[] = Object.keys(FEATURES);

/** Returns the names of the features that took effect in any group. */
export function featuresUsed(audits: ReadonlyMap<GroupId, GroupAudit>): string[] {
  return USED_FEATURES.filter((name) =>
    [...audits.values()].some(({ auditor }) => FEATURES[name]?.(auditor)),
  );
}

function hasMessage(test: (message: Message, auditor: Auditor) => boolean): Evidence {
  return (auditor) => auditor.rules.messages.some((message) => test(message, auditor));
}

function hasCost(test: (message: Message) => boolean): Evidence {
  return hasMessage((message) => message.job?.cost !== undefined && test(message));
}

function hasQueue(test: (queue: Queue) => boolean): Evidence {
  return ({ allQueues }) => [...allQueues.values()].some(test);
}

function hasScan(test: (scan: ScanRecord) => boolean): Evidence {
  return hasQueue(({ jobs }) => jobs.scans.some(test));
}

function hasParent(test: (parent: Parent) => boolean): Evidence {
  return hasQueue(({ jobs }) => [...jobs.parents.values()].some(test));
}

function hasClaim(result: ClaimOutcome["result"]): Evidence {
  return hasParent(({ claims }) => claims.some(({ outcome }) => outcome.result === result));
}

function isPartition({ id, publicId }: Queue): boolean {
  return id !== publicId;
}

/** Whether the queue has delivered a message that had been waiting in a paused group. */
function servesAfterPause({ jobs: { limitChanges }, grants }: Queue): boolean {
  return grants.some(({ index, message: { group, arrivedAt } }) =>
    limitChanges.some(
      (change, at) =>
        arrivedAt < change.index &&
        change.index < index &&
        limitChanges[at - 1]?.jobs.pausedGroups.has(group),
    ),
  );
}

function hasLeft(reason: string): Evidence {
  return ({ moves }) => moves.all.some((task) => leftBy(task).has(reason));
}

function hasGrant(test: (grant: Grant) => boolean): Evidence {
  return hasQueue(({ grants }) => grants.some(test));
}

function hasCopy(test: (options: SendOptions) => boolean): Evidence {
  return ({ topics }) =>
    topics.offers.some(({ result, options }) => result === "stored" && test(options));
}
