/**
 * The KQueuey client for Node.js. Start with {@link createClient}.
 *
 * The types of clients, handles and contexts may gain members in any release. Give a test double only the
 * members that it needs, as in `Pick<QueueHandle, "send">`.
 */
export type { AccessKey, ErrorCode, ErrorDetails } from "@kqueuey/contract";
export { KQueueyError } from "@kqueuey/contract";
export type {
  AccessKeyInfo,
  AccessKeyLimits,
  AccessKeyPage,
  BackupStream,
  ClusterAdmin,
  ClusterMember,
  ClusterMembers,
  GroupRecovery,
  Invitation,
  LostMessage,
  LostMessages,
  NewAccessKey,
  OpenInvitation,
  PlacementPlan,
  PlacementStep,
  RemovalPlan,
  WithAuthMode,
} from "./api/admin-types.ts";
export type {
  DeadLetterPolicy,
  Fairness,
  FifoAttributes,
  GroupLimitChange,
  JobAttributeChanges,
  JobAttributes,
  Limit,
  NewQueueAttributes,
  QueueAttributeChanges,
  QueueAttributes,
  Rate,
  RetryPolicy,
  WantedQueueAttributes,
  WithDeadLetterQueue,
} from "./api/attribute-types.ts";
export type { BatchContext, BatchHandler, BatchHandlerOptions } from "./api/batch-handler-types.ts";
export type { Child, ChildrenOptions, RedrivenChildren } from "./api/child-types.ts";
export type {
  BatchOptions,
  ClientOptions,
  ClusterClient,
} from "./api/client-types.ts";
export type {
  DeadLetterCount,
  DeadLetterDescription,
  DeadLetterFilter,
  DeadLetterSelection,
  DeadLetterTarget,
  LeftMessages,
  PurgedDeadLetters,
} from "./api/dead-letter-types.ts";
export type {
  ExportedMessage,
  ExportedPage,
  ExportOptions,
  ImportedMessage,
  ImportResult,
  SendOrder,
} from "./api/export-types.ts";
export type {
  FanOut,
  FanOutMessage,
  FanOutRepair,
  FanOutResult,
  FanOutTarget,
} from "./api/fan-out-types.ts";
export type { Filter, FilterCondition } from "./api/filter-types.ts";
export type { FindOptions, FoundMessage, FoundPage, SearchGap } from "./api/find-types.ts";
export type { GroupList, ListedGroup, ListGroupsOptions } from "./api/group-list-types.ts";
export type {
  Explanation,
  FailedAttempt,
  JobDetails,
  ListQueueStatsOptions,
  PeekedMessage,
  PeekedPage,
  PeekOptions,
  PeekState,
  QueueHistoryOptions,
  QueueSample,
  QueueStats,
  QueueStatsPage,
  QueueStatsSort,
} from "./api/inspect-types.ts";
export type {
  MoveTask,
  MoveTaskStatus,
  RedriveOptions,
} from "./api/move-task-types.ts";
export type {
  AttributeValue,
  BodyMessage,
  ChildCounts,
  DataMessage,
  FanInOptions,
  JobOptions,
  MessageOptions,
  NewMessage,
  ParentRef,
  Priority,
  RawMessage,
} from "./api/new-message.ts";
export type {
  CancelAllOptions,
  CancelledMessages,
  CancelOptions,
  CancelOutcome,
  Completion,
  DueTime,
  JobResult,
  JobStatus,
  KeyTarget,
  MessageContext,
  MessageHandler,
  MessageTarget,
  QueueHandle,
  RedriveOutcome,
  RescheduleOptions,
  RescheduleOutcome,
  ResultOptions,
  UnchangedReason,
} from "./api/queue-handle-types.ts";
export type {
  CreateQueueOptions,
  EnsuredQueue,
  EnsureQueueOptions,
  JobCounts,
  ListQueuesOptions,
  QueueDescription,
  QueuePage,
  QueuePartition,
} from "./api/queue-types.ts";
export type {
  ListSchedulesOptions,
  PutScheduleOptions,
  PutScheduleResult,
  Schedule,
  ScheduleDefinition,
  ScheduledMessage,
  SchedulePage,
  ScheduleTiming,
} from "./api/schedule-types.ts";
export type {
  InputOf,
  OutputOf,
  SchemaIssue,
  SchemaResult,
  StandardSchema,
} from "./api/standard-schema.ts";
export type { ClusterStatus, GroupStatus, NodeStatus } from "./api/status-types.ts";
export type { OpenTelemetry, TelemetrySpan, TelemetryTracer } from "./api/telemetry-types.ts";
export type {
  CreateTopicOptions,
  ListSubscriptionsOptions,
  ListTopicsOptions,
  SubscribeOptions,
  Subscription,
  SubscriptionCounts,
  SubscriptionDescription,
  SubscriptionPage,
  TopicAttributes,
  TopicCounts,
  TopicDescription,
  TopicHandle,
  TopicPage,
  TopicSummary,
  UpdateTopicOptions,
} from "./api/topic-types.ts";
export type { SocketEvents, StreamSocket, Timers, Transport } from "./api/transport.ts";
export type {
  CallOptions,
  ExtendOptions,
  Message,
  MessagesOptions,
  Receipt,
  ReceiptOutcome,
  ReceiveOptions,
  ReleaseOptions,
  RetryDelays,
  SendBatchOptions,
  SendBatchResult,
  SendFailure,
  Sent,
  WorkerHandle,
  WorkerStats,
  WorkOptions,
} from "./api/types.ts";
export type {
  HostWork,
  JobHolder,
  ListedWorker,
  ListWorkersOptions,
  QueueWork,
  RunningJob,
  WorkerList,
} from "./api/worker-list-types.ts";
export { createClient } from "./client.ts";
export { type AdminClientOptions, createAdminClient } from "./cluster/create-admin-client.ts";
export { Postpone } from "./failures/postpone.ts";
export { RetryLater, type RetryLaterOptions } from "./failures/retry-later.ts";
export { linesOf } from "./producer/lines.ts";
export { type DataIssue, InvalidDataError } from "./validation/data-schema.ts";
export { batchHandler } from "./worker/batches/batch-handler.ts";
export { DeadLetter } from "./worker/dead-letters.ts";
