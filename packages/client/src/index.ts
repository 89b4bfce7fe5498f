/** The KQueuey client for Node.js. Start with {@link createClient}. */
export type { AccessKey, ErrorCode, ErrorDetails } from "@kqueuey/contract";
export { KQueueyError } from "@kqueuey/contract";
export type {
  AccessKeyInfo,
  AccessKeyLimits,
  AccessKeyPage,
  AdminClient,
  BackupStream,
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
  JobAttributeChanges,
  JobAttributes,
  Limit,
  NewQueueAttributes,
  QueueAttributeChanges,
  QueueAttributes,
  Rate,
  RetryPolicy,
  WantedQueueAttributes,
} from "./api/attribute-types.ts";
export type { BatchContext, BatchHandler, BatchHandlerOptions } from "./api/batch-handler-types.ts";
export type {
  BatchOptions,
  Client,
  ClientOptions,
  JobClient,
  KQueueyClient,
} from "./api/client-types.ts";
export type { Filter, FilterCondition } from "./api/filter-types.ts";
export type {
  Explanation,
  FailedAttempt,
  JobDetails,
  ListQueueFiguresOptions,
  ListQueueStatsOptions,
  PeekedMessage,
  PeekedPage,
  PeekOptions,
  PeekState,
  QueueFigureSort,
  QueueFigures,
  QueueFiguresPage,
  QueueHistoryOptions,
  QueueSample,
  QueueStats,
  QueueStatsPage,
  QueueStatsSort,
} from "./api/inspect-types.ts";
export type { MoveTask, MoveTaskStatus, StartMoveTaskOptions } from "./api/move-task-types.ts";
export type {
  AttributeValue,
  BodyMessage,
  DataMessage,
  JobOptions,
  MessageOptions,
  NewMessage,
  Priority,
  RawMessage,
} from "./api/new-message.ts";
export type {
  CancelOptions,
  CancelOutcome,
  Completion,
  DueTime,
  Handler,
  HandlerContext,
  JobContext,
  JobHandler,
  JobQueue,
  JobResult,
  JobStatus,
  KeyTarget,
  MessageTarget,
  Queue,
  RescheduleOutcome,
  ResultOptions,
  RetryOutcome,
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
  Topic,
  TopicAttributes,
  TopicCounts,
  TopicDescription,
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
  Worker,
  WorkerStats,
  WorkOptions,
} from "./api/types.ts";
export { createClient } from "./client.ts";
export { type AdminClientOptions, createAdminClient } from "./cluster/create-admin-client.ts";
export { clusterFetch } from "./connections/cluster-fetch.ts";
export type { ClusterFetch } from "./connections/identity-check.ts";
export { explainTlsFailure } from "./connections/tls-failure.ts";
export { Postpone } from "./failures/postpone.ts";
export { RetryLater, type RetryLaterOptions } from "./failures/retry-later.ts";
export { linesOf } from "./producer/lines.ts";
export { type DataIssue, InvalidDataError } from "./validation/data-schema.ts";
export { batchHandler } from "./worker/batches/batch-handler.ts";
export { DeadLetter } from "./worker/dead-letters.ts";
