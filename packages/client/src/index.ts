/** The KQueuey client for Node.js. Start with {@link createClient}. */
export type { AccessKey, ErrorCode, ErrorDetails } from "@kqueuey/contract";
export { KQueueyError } from "@kqueuey/contract";
export { createClient } from "./client.ts";
export type {
  BatchOptions,
  Client,
  ClientOptions,
  ClusterStatus,
  CreateQueueOptions,
  DeadLetterPolicy,
  EnsuredQueue,
  EnsureQueueOptions,
  Fairness,
  FifoAttributes,
  ListQueuesOptions,
  MoveTask,
  MoveTaskStatus,
  NewQueueAttributes,
  NodeStatus,
  QueueAttributeChanges,
  QueueAttributes,
  QueueDescription,
  QueuePage,
  StartMoveTaskOptions,
  WantedQueueAttributes,
} from "./client-types.ts";
export { type DataIssue, InvalidDataError } from "./data.ts";
export { DeadLetter } from "./dead-letters.ts";
export { linesOf } from "./lines.ts";
export type {
  Explanation,
  ListQueueFiguresOptions,
  PeekedMessage,
  PeekedPage,
  PeekOptions,
  PeekState,
  QueueFigureSort,
  QueueFigures,
  QueueFiguresPage,
} from "./look-types.ts";
export type {
  AttributeValue,
  BodyMessage,
  DataMessage,
  MessageOptions,
  NewMessage,
  RawMessage,
} from "./new-message.ts";
export type {
  InputOf,
  OutputOf,
  SchemaIssue,
  SchemaResult,
  StandardSchema,
} from "./standard-schema.ts";
export type { OpenTelemetry, TelemetrySpan, TelemetryTracer } from "./tracing.ts";
export type { SocketEvents, StreamSocket, Timers, Transport } from "./transport.ts";
export type {
  CallOptions,
  Handler,
  HandlerContext,
  Message,
  MessagesOptions,
  Queue,
  Receipt,
  ReceiptOutcome,
  ReceiveOptions,
  RetryDelays,
  SendBatchOptions,
  SendBatchResult,
  SendFailure,
  Sent,
  Worker,
  WorkerStats,
  WorkOptions,
} from "./types.ts";
