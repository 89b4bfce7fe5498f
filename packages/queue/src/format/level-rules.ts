/**
 * The rules that differ between feature levels. Only the levels from `LEVEL_MIN` are served, but a log entry must be
 * replayed with the rules of the level at which it was written. The column of a released level must never change.
 *
 * Code reads a rule by its name, as in `core.rules.replacementSharesId`, and does not compare levels.
 */

import { must } from "@kqueuey/base";
import { LEVEL_MAX } from "./limits.ts";

/** Each row has one column for each of the levels 1 to `LEVEL_MAX`, which is 1 if the rule applies at that level. */
const RULES = {
  // Raft groups and partitions
  /** A queue that group 0 does not store may be in a data group. */
  hasDataGroups: [0, 0, 1, 1, 1, 1, 1, 1, 1],
  /** A queue may have been replaced by partitions, so a group that lacks it cannot assume that it was deleted. */
  hasPartitions: [0, 0, 0, 1, 1, 1, 1, 1, 1],
  /** A queue records when it last stored a send with a deduplication key. */
  tracksKeyedSends: [0, 0, 0, 1, 1, 1, 1, 1, 1],
  /** Group 0 divides a queue with group limits by message group, and keeps a queue-wide limit in one partition. */
  partitionsRespectLimits: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A sealed FIFO partition keeps a message group for as long as the group has a hold or a token bucket. */
  sealKeepsFifoGroups: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A sealed partition keeps the slots that have messages, and refers changes of other slots to a newer one. */
  sealKeepsSlots: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A sealed partition stays for as long as its last command or its last batch key can be repeated. */
  sealOutlastsRetries: [0, 0, 0, 0, 0, 1, 1, 1, 1],

  // Job records, slots and results
  /** Messages can have job records, to which `fail` adds the failed attempt. */
  hasJobRecords: [0, 0, 0, 0, 1, 1, 1, 1, 1],
  /** A message that replaces another in its slot takes over that message's id, age and result. */
  replacementSharesId: [1, 1, 1, 1, 1, 0, 0, 0, 0],
  /** The outcome of a send says which of its messages have replaced another. */
  reportsReplacements: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A message that leaves its queue keeps its slot and its time to live, which resume when it returns. */
  suspendsMovedOptions: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** `changeMessage` can address a message by the id of its origin, and can cancel a message in flight. */
  cancelsAnyMessage: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** Cancelling a message frees its deduplication key. */
  cancellationFreesKey: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A queue keeps the results of follow-up messages and moved messages, whose ids come from another queue. */
  reportsForeignIds: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** The queue with the most results loses some at the size limit, instead of the queue that stores a new one. */
  evictsResultsFairly: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A message can be unique in its slot, and a result can be found by the slot of its message. */
  hasUniqueSlots: [0, 0, 0, 0, 0, 0, 0, 1, 1],
  /** A `complete` can require that other commands have been applied. */
  ordersCompletions: [0, 0, 0, 0, 0, 0, 0, 0, 1],
  /** A `complete` can say why it has no result, which is stored as the failure reason of the result. */
  explainsOmittedResults: [0, 0, 0, 0, 0, 0, 0, 0, 1],
  /** A leader accepts one request for the results of several messages. */
  batchesResultWaits: [0, 0, 0, 0, 0, 0, 0, 0, 1],
  /** A message in a slot stores when it was sent, and a follow-up message that is provably older yields to it. */
  slotsKeepLaterSend: [0, 0, 0, 0, 0, 0, 0, 0, 1],
  /** A message from another queue stores its order, and cancels no returning message whose order is unknown. */
  marksSlotArrivals: [0, 0, 0, 0, 0, 0, 0, 0, 1],

  // Leases
  /** A worker can end a lease without using up an attempt. */
  canPostpone: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** The origin row of a message counts how often workers have postponed it. */
  countsPostponements: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** A postponement can give its message a batch cap, which every node reads in a grant. */
  storesBatchCaps: [0, 0, 0, 0, 0, 0, 0, 1, 1],
  /** An expired lease can still be renewed during the backoff that follows it. */
  renewsDuringBackoff: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** The outcome of a receive says which messages are on their last attempt. */
  reportsLastAttempts: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** `tombstoneEarlier` exists, so a message that takes another's position records its lowest fencing token. */
  acceptsEarlierReceipts: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** Every node reads receipt handles in the alphabet of Amazon SQS. */
  readsSqsHandles: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** A renewed lease never starts in the future. Otherwise its duration can be negative, and overwrite the attempts. */
  boundsLeaseStart: [0, 0, 0, 0, 0, 0, 0, 1, 1],
  /** A purge cancels the leases that occupy a slot or count towards a concurrency limit, instead of removing them. */
  purgeCancelsRunningJobs: [0, 0, 0, 0, 0, 0, 0, 1, 1],
  /** Workers claim their last attempts, their crashes are counted, and their leases get a grace after an outage. */
  marksWorkerLeases: [0, 0, 0, 0, 0, 0, 0, 0, 1],

  // Bounds on the work of one entry
  /** The time until which a message group is parked is replicated, so an entry can leave groups to the next. */
  replicatesParking: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** The receives of an entry share one budget for dead-lettering and parking. */
  receivesShareBudget: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** An entry frees a limited amount of expired FIFO records. */
  boundsFifoExpiry: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** The move tasks that are due divide the steps of an entry among them. */
  movesShareSteps: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A move task waits while its destination is capped and has messages. */
  movesWaitForMemory: [0, 0, 0, 0, 0, 0, 0, 1, 1],

  // Messages that go to another queue
  /** A group can store the copies of published messages. */
  hasTopics: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** Messages in transit survive the purge or deletion of their source queue. */
  transitSurvivesPurge: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** No message in transit counts towards its source's maximum length. Otherwise only follow-ups are exempt. */
  lengthExcludesTransit: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** Follow-up messages ignore their target's maximum length, and wait in the outbox at a hard limit. */
  followUpsIgnoreLength: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A delivered follow-up message is delayed, expired and deduplicated as of the time at which it was sent. */
  followUpsKeepSendTime: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A move task asks for room in a remote destination, and takes back the messages that do not fit. */
  movesWaitForRoom: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A move task can select the dead letters of one source, and return those of subscriptions. */
  movesSelectSources: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** An update of a remote queue removes a dead-letter policy whose target has been deleted. */
  dropsDeletedDeadLetterTarget: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** A `deliver` can have the failure reasons of the dead letters of subscriptions. */
  explainsUndeliverableCopies: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** `removeMessages` exists, and every node answers the inspection query `export`. */
  exportsMessages: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** A message from another queue takes an occupied slot only if it is provably newer, and an import keeps its key. */
  importsMessages: [0, 0, 0, 0, 0, 0, 0, 1, 1],
  /** A deletion waits for the nodes' read leases on the catalogue, and a forwarded command can have `mustNotWait`. */
  batchesCompletions: [0, 0, 0, 0, 0, 0, 0, 1, 1],
  /** A message that returns from the outbox counts as waiting since it was enqueued, and not since it left. */
  returnKeepsAge: [0, 0, 0, 0, 0, 0, 0, 0, 1],

  // Schedules
  /** Schedules are stored with their queues, so leaving this level starts their handover to group 0. */
  queuesStoreSchedules: [0, 0, 0, 0, 1, 0, 0, 0, 0],
  /** Group 0 stores all schedules, and a tick starts a run instead of storing a message. */
  hasScheduleRegistry: [0, 0, 0, 0, 0, 1, 1, 1, 1],

  // Stored batches
  /** A send can be stored as batch records. */
  hasStoredBatches: [0, 0, 0, 0, 0, 1, 1, 1, 1],
  /** `sendKeyed` and `publishKeyed` exist. */
  hasKeyedBatches: [0, 0, 0, 0, 0, 0, 0, 1, 1],

  // Limited resources and outages
  /** Retention periods do not count the time before an entry that is marked as the end of an outage. */
  retentionSkipsOutages: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** The history record of a moved message that finds a newer one in its slot names that slot. */
  recordsSupersededSlot: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** A change of a FIFO queue's delay reaches its delayed messages over several entries. */
  dividesDelayChanges: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** Generations whose partitions are all quiet do not count against the limit, and a FIFO partition can be quiet. */
  exemptsQuietGenerations: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** The memory budget of the nodes replaces the capacities of a group, and `limitMemory` also evicts history. */
  hasNodeBudget: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** A capped queue takes follow-up messages with new slots while most of its messages are in its outbox. */
  feedsCappedQueues: [0, 0, 0, 0, 0, 0, 0, 1, 1],

  // Inspection
  /** The excerpt in a history record has the message's deduplication key, its attributes and the id of its publish. */
  excerptsHaveMetadata: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** Every node knows the frames for following a history, worker names, recent failures and totals by owner. */
  hasActivityQueries: [0, 0, 0, 0, 0, 0, 1, 1, 1],
  /** Every node knows the right `inspect`, and enforces the expiry of an access key. */
  hasSupportKeys: [0, 0, 0, 0, 0, 0, 0, 0, 1],

  // Checkpoints
  /** A checkpoint stores the messages that have never been received as runs, instead of one row for each. */
  storesPageRuns: [0, 0, 0, 0, 0, 0, 1, 1, 1],

  // Round trips
  /** A run of a `ship` can take follow-up messages, so the `ship` can share the commit of their acknowledgement. */
  shipsFollowUpRuns: [0, 0, 0, 0, 0, 0, 1, 1, 1],
} as const;

/** For each level, the oldest version of the checkpoint header. A new version makes older releases refuse the data. */
const HEADER_VERSIONS = [1, 2, 4, 5, 6, 7, 8, 9, 10] as const;

/** The name of a rule. */
export type RuleName = keyof typeof RULES;

/** One column of the table. */
export type LevelRules = { readonly [Name in keyof typeof RULES]: boolean } & {
  readonly level: number;
  readonly headerVersion: number;
};

const COLUMNS: readonly LevelRules[] = Array.from({ length: LEVEL_MAX }, (_, at) => columnAt(at));

/** Whether this build has the rules of a level. */
export function isKnownLevel(level: number): boolean {
  return COLUMNS[level - 1] !== undefined;
}

/** Returns the rules of a known level. */
export function rulesOf(level: number): LevelRules {
  return must(COLUMNS[level - 1], "a known feature level");
}

/** Returns the lowest level at which a rule applies. */
export function firstLevelWith(rule: RuleName): number {
  return RULES[rule].indexOf(1) + 1;
}

/** Returns the entry version that a level introduces. Level 1 has versions 1 and 2, and each later level adds one. */
export function entryVersionOfLevel(level: number): number {
  return level + 1;
}

/** Returns the level that introduces an entry version. */
export function levelOfEntryVersion(version: number): number {
  return Math.max(1, version - 1);
}

function columnAt(at: number): LevelRules {
  const cell = (row: readonly number[]): number => must(row[at], "a column for each feature level");
  const cells = Object.entries(RULES).map(([name, row]) => [name, cell(row) === 1]);
  const rules = Object.fromEntries(cells) as Record<RuleName, boolean>;
  return { level: at + 1, headerVersion: cell(HEADER_VERSIONS), ...rules };
}
