/**
 * The queue state machine. It takes commands in log order and produces the same outcomes on every replica. The package
 * is pure: it uses no clock, randomness, I/O or promises.
 *
 * The code that drives a `QueueMachine` must:
 * - apply Raft log entries in index order, and call `skip` for entries that hold no commands of this machine;
 * - after each apply, drain the lists of added bodies, released bodies, queues whose long polls should wake,
 *   and `jobs.drainEnded()`;
 * - propose a time entry (an entry without commands) when `nextDue()` is near or `pending()` is true;
 * - call `sweep` when idle, which frees the memory of purged messages;
 * - pass each entry's `readMatchVector` result (the members' match indexes, as the leader recorded them) to Raft.
 */

export type { CatalogueEntry, Creation } from "./catalogue/catalogue.ts";
export {
  isManagedQueue,
  MANAGED_QUEUE_ID,
  managedQueueAttributes,
} from "./catalogue/managed-queues.ts";
export { SETTING_PREFIX } from "./catalogue/setting-prefix.ts";
export {
  PAUSE_SETTING_PREFIX,
  SETTING_TEXT,
  type SettingPage,
  type SettingView,
} from "./catalogue/settings-view.ts";
export { displayName, isTopicName, storedTopicName, topicNameOf } from "./catalogue/topic-names.ts";
export type {
  DeadLetter,
  FifoAttributes,
  QueueAttributeChanges,
  QueueAttributes,
  TextChanges,
  Texts,
} from "./commands/attributes.ts";
export {
  changeTexts,
  DEFAULT_ATTRIBUTES,
  decodeAllAttributes,
  encodeAttributes,
} from "./commands/attributes.ts";
export {
  BatchRecord,
  batchRowCount,
  expandRecords,
  messagesInRecord,
} from "./commands/batch-record.ts";
export type { BodyAttribute, BodyRecord, PackableRecord } from "./commands/body-record.ts";
export {
  BODY_RECORD_PREFIX_BYTES,
  bodyRecordLength,
  decodeBodyRecord,
  encodeBodyRecord,
  isIntactBodyRecord,
  PLAIN_SENDER_START,
  readBodyRecord,
  readPackableRecord,
  storedEnvelopeBytes,
  withCopyOptions,
} from "./commands/body-record.ts";
export { CLUSTER_SECRET_BYTES } from "./commands/cluster-secret.ts";
export type {
  CancelMoveCommand,
  CommandKind,
  CreateQueueCommand,
  FailCommand,
  FifoMessage,
  GroupedMessage,
  LeaseReference,
  LeaseRun,
  LeasesCommand,
  PackedSendCommand,
  QueueCommand,
  ReceiveCommand,
  RequestId,
  ReserveQueueCommand,
  SendCommand,
  SendFifoCommand,
  SendGroupedCommand,
  SendMessage,
  SetQueueCommand,
  StartMoveCommand,
  StoredLayout,
  TimedLeasesCommand,
} from "./commands/command.ts";
export {
  attemptKeyBytes,
  COMMAND,
  DEAD_LETTER_NOW,
  NO_REQUEST_ID,
  requestIdBytes,
  WORKER_BYTES_MAX,
} from "./commands/command.ts";
export {
  encodeCancelMove,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeDeleteQueue,
  encodeExtend,
  encodeFail,
  encodeForgetQueue,
  encodeInitCluster,
  encodeMarkDeleting,
  encodeOpenSession,
  encodePackedSend,
  encodePackedTombstone,
  encodePurgeQueue,
  encodeRaiseLevel,
  encodeReceive,
  encodeRelease,
  encodeReserveQueue,
  encodeRetryMarker,
  encodeSend,
  encodeSendFifo,
  encodeSendGrouped,
  encodeSetLayout,
  encodeSetQueue,
  encodeStartMove,
  encodeTombstone,
  encodeUndelivered,
} from "./commands/command-encoders.ts";
export {
  type CommandSpec,
  commandLevel,
  commandSpec,
  commandVersion,
  requiredLevel,
  storesBodies,
} from "./commands/command-spec.ts";
export type { ValidateResult } from "./commands/command-validation.ts";
export { countUndelayedMessages, validateCommand } from "./commands/command-validation.ts";
export type { EntryHeader, EntryStamp, Match, MatchVector } from "./commands/entry.ts";
export {
  ENTRY_BYTES_FULL,
  EntryBuilder,
  readEntryHeader,
  readMatchVector,
} from "./commands/entry.ts";
export { bodyRecordCrc, bodyRecordsOf } from "./commands/entry-records.ts";
export {
  attemptOfEndHold,
  endHoldCommand,
  holdCommand,
  readHold,
} from "./commands/hold-commands.ts";
export { encodeHoldGroups } from "./commands/hold-groups-command.ts";
export {
  changeJobAttributes,
  decodeJobAttributes,
  encodeJobAttributes,
  type GroupOverride,
  hasGroupLimits,
  hasLimits,
  hasLongRatePeriod,
  type JobAttributes,
  type Limit,
  type Rate,
  type RetryPolicy,
} from "./commands/job-attributes.ts";
export {
  encodeChangeMessage,
  encodeComplete,
  encodeExtendJobs,
  encodeReleaseJobs,
  encodeSendJobs,
  type JobMessage,
  KEEP_DEADLINE,
} from "./commands/job-commands.ts";
export { encodeLimitMemory, type MemoryLimit } from "./commands/limit-memory-command.ts";
export {
  MESSAGE_ID_BYTES,
  messageId,
  messageIdRun,
  writeMessageId,
} from "./commands/message-id.ts";
export { messageIdBytes } from "./commands/message-id-inverse.ts";
export { type JobOptions, PRIORITIES, type Priority } from "./commands/message-options.ts";
export type {
  CatalogueState,
  DoneOutcome,
  GrantedOutcome,
  JobOutcome,
  JobResult,
  MoveOutcome,
  Outcome,
  OutcomeSink,
  RejectedOutcome,
  RejectionReason,
  ReservedOutcome,
  SentOutcome,
  SessionOutcome,
  SettledOutcome,
  StoredMessage,
} from "./commands/outcome.ts";
export { JOB_RESULTS, SETTLED } from "./commands/outcome.ts";
export type {
  Base64Url,
  Grant,
  Mac,
  Receipt,
  ReceiptDecode,
  ReceiptRunDecode,
} from "./commands/receipt.ts";
export {
  decodeReceipt,
  decodeReceiptRun,
  encodeGrantReceipts,
  grantMac,
  packReceipts,
  RECEIPT_PART_BYTES,
} from "./commands/receipt.ts";
export { encodeRecoverGroup } from "./commands/recover-command.ts";
export {
  decodeScheduleDefinition,
  encodeChangeSchedule,
  encodeFireSchedule,
  encodePutSchedule,
  MISSED_AFTER_MS,
  NEVER,
  type ScheduleDefinition,
  scheduleNameOf,
} from "./commands/schedule-commands.ts";
export {
  BATCH_ROW_BYTES,
  batchRecordOffset,
  encodeSendBatch,
  extractMessages,
} from "./commands/stored-batch.ts";
export { REDRIVEN_SUBSCRIPTIONS_MAX } from "./commands/subscribed-queues.ts";
export { encodeConfirmSync, encodeSyncQueue } from "./commands/sync-commands.ts";
export { encodePackedTombstoneRanges, encodeTombstoneRanges } from "./commands/tombstone-ranges.ts";
export type { DeliveredMessage } from "./commands/transfer-commands.ts";
export {
  DELIVERY,
  encodeDeliver,
  encodeRecall,
  encodeReportRoom,
  encodeSettleShipment,
  encodeShip,
  type LaneRun,
  type OutboxItem,
  slotToJoin,
} from "./commands/transfer-commands.ts";
export type { ArchivedGeneration } from "./dedup/archived-generation.ts";
export { KEY_WINDOW_MS } from "./dedup/dedup-key-archive.ts";
export { KEY_BYTES } from "./dedup/key-index.ts";
export { decodeOriginals, encodeOriginals } from "./dedup/originals.ts";
export { decodeReplacements, isReplacement } from "./dedup/replacements.ts";
export { RETRY_WINDOW_MS } from "./dedup/request-archive.ts";
export {
  asBatchHash,
  asKeyHash,
  isBatchHash,
  isKeyHash,
  withContent,
} from "./dedup/request-hash.ts";
export {
  isFifoTopic,
  measureEnvelope,
  sequenceNumberOf,
  subscriptionUuid,
} from "./envelopes/envelope.ts";
export { type EnvelopeOrigin, shownRecord, withEnvelope } from "./envelopes/shown-record.ts";
export { archiveFates, FATE_ARCHIVE_ATTRIBUTE } from "./fates.ts";
export { readExcerpt, writeExcerpt } from "./history/excerpt.ts";
export {
  encodeStoreExcerpts,
  encodeStoreTraces,
  STACK_BYTES_MAX,
} from "./history/history-commands.ts";
export { FINISH_OUTCOMES, type FinishOutcome } from "./history/history-record.ts";
export type { FinishedPage, FinishedQuery, PendingBodies } from "./history/history-view.ts";
export { withoutWorker, workerOfReceive } from "./history/receive-worker.ts";
export type { FencingToken, QueueId, Sequence, SessionId } from "./ids.ts";
export { fencingToken, ID_END, queueId, sequence, sessionId } from "./ids.ts";
export { RESTRICTIONS, type Restriction } from "./jobs/delivery-limits.ts";
export type { Attempt } from "./jobs/job.ts";
export { JOB_EVENTS, type JobEvent, type JobEventCounts } from "./jobs/job-events.ts";
export type { JobMemory } from "./jobs/job-memory.ts";
export {
  type JobCounts,
  NO_JOB_COUNTS,
  RESULT_STATUSES,
  type ResultView,
  type ScheduleView,
} from "./jobs/job-view.ts";
export {
  BODY_RECORD_BYTES_MAX,
  CLUSTER_TIME_END,
  COMMAND_OPERATIONS_MAX,
  ENTRY_BYTES_MAX,
  ENTRY_COMMANDS_MAX,
  ENTRY_OPERATIONS_MAX,
  FAILURE_BYTES_MAX,
  GENERATION_MAX,
  GENERATIONS_MAX,
  GROUPS_LEVEL,
  JOBS_LEVEL,
  LEASE_MS_MAX,
  LEVEL_MAX,
  LEVEL_MIN,
  MOVE_RATE_MAX,
  MOVE_STEP_MS,
  MOVE_TASKS_MAX,
  MOVES_RUNNING_MAX,
  PARTITIONS_LEVEL,
  PARTITIONS_MAX,
  PUBLISH_COPIES_MAX,
  SESSION_WINDOW,
  SHIPMENT_ITEMS_MAX,
  SHIPMENT_MESSAGES_MAX,
  UNIFORM_LEVEL,
} from "./limits.ts";
export { QueueMachine } from "./machine.ts";
export type { RoomRequest } from "./moves/destination-room.ts";
export {
  MOVE_FAILURES,
  MOVE_STATUSES,
  type MoveFailure,
  type MoveStatus,
  TASK_ID_BYTES,
} from "./moves/move-tasks.ts";
export type { MoveTaskView } from "./moves/move-view.ts";
export type { QueueExpiries } from "./operations/expiry-view.ts";
export type { ExplainView } from "./operations/explain-view.ts";
export type { GrantOfRequest } from "./operations/grant-view.ts";
export { earliestDeadline, endsAnyLease, leasesOf } from "./operations/grant-view.ts";
export type { Backlog, QueueLoad, QueueStats } from "./operations/load-view.ts";
export type {
  JobView,
  MessageState,
  MessageView,
  PeekOrder,
  PeekView,
} from "./operations/peek-view.ts";
export { MESSAGE_STATES, PEEK_ORDERS } from "./operations/peek-view.ts";
export type { QueueView } from "./operations/queue-view.ts";
export { type GroupBacklog, LISTED_GROUPS_MAX } from "./order/group-view.ts";
export type { MemoryView } from "./pages/memory.ts";
export {
  changedSlotOf,
  commandForPartition,
  hashAtPartition,
  queueIdOf,
  requestIdAtPartition,
  type SendPart,
  sendForPartition,
  splitSend,
} from "./partitions/addressing.ts";
export { type GroupHold, type GroupSelection, isSeal } from "./partitions/group-holds.ts";
export {
  claimedFingerprint,
  type KeyClaim,
  keyClaimOf,
  keyReleaseOf,
  REVOCATIONS_MAX,
} from "./partitions/key-claim.ts";
export { keyRouteIn, routeOfKey, routeOfSequence, routeOfSlot } from "./partitions/key-routes.ts";
export {
  decodePartitions,
  encodePartitions,
  generationsOf,
  PARTITIONED,
  type Partition,
  type PartitionStage,
  partitionsOnRoute,
  usablePartitions,
} from "./partitions/partition.ts";
export {
  type DrainStep,
  encodeAdvancePartition,
  encodePartitionQueue,
} from "./partitions/partition-commands.ts";
export { type DrainWindows, MOVED_SEQUENCE } from "./partitions/sealed.ts";
export { encodeAdoptSchedules, encodeDropSchedules } from "./schedules/handover-commands.ts";
export { encodeSettleRuns, encodeStoreRuns, SKIPPED_SEQUENCE } from "./schedules/run-commands.ts";
export type { RunLane } from "./schedules/schedule-registry.ts";
export { newerEntry, newerUnit } from "./snapshot/newer-format.ts";
export {
  hasQueueCounts,
  type QueueCounts,
  readQueueCounts,
} from "./snapshot/queue-counts.ts";
export type { CheckpointPart, CheckpointUnit } from "./snapshot/units.ts";
export {
  addCounterRows,
  COUNTER_ROW_FIELDS,
  type CounterRow,
  TOPIC_ROW,
} from "./subscriptions/count-archive.ts";
export {
  SUBSCRIPTION_LIMITS,
  type Subscription,
  type SubscriptionSettings,
} from "./subscriptions/subscription.ts";
export {
  encodeArchiveCounts,
  encodeDeleteTopic,
  encodeForgetSubscriptions,
  encodePutSubscription,
  encodeRemoveSubscription,
  encodeTopicBarrier,
} from "./subscriptions/subscription-commands.ts";
export type { SubscriptionLimit } from "./subscriptions/subscription-table.ts";
export type {
  SubscriptionLane,
  TopicEntry,
} from "./subscriptions/subscriptions-view.ts";
export { countDeliveredCopies, countPublishedCopies } from "./topics/copy-counts.ts";
export {
  encodeDiscardCopies,
  encodePublish,
  type PublishCommand,
} from "./topics/publish-commands.ts";
export { followUpTargets } from "./topics/publish-follow-up.ts";
export type { CopyCounts } from "./topics/topic-view.ts";
export type { UndeliverableCopies } from "./topics/undeliverable-tally.ts";
export { encodeKeyedFollowUp, isKeyedFollowUp } from "./transfer/keyed-follow-up.ts";
export type { LaneCursor } from "./transfer/lane-cursor.ts";
export type {
  Lane,
  OutboxMessage,
  QueueWhereabouts,
  TransferTarget,
  TransferView,
} from "./transfer/transfer-view.ts";
export {
  addInTransit,
  type InTransit,
  type LaneScope,
  type LaneTail,
} from "./transfer/transit-view.ts";
