/**
 * Wraps calls to the engine (the layer that runs the Raft replicas) as promises, and converts its rejections to
 * `KQueueyError`s.
 */
import type { GroupId } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import { type ErrorDetails, KQueueyError } from "@kqueuey/contract";
import { LEVEL_MAX, type RejectionReason } from "@kqueuey/queue";
import type {
  EngineReply,
  EngineRequest,
  Failure,
  FailureReason,
  NodeEngine,
} from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { CallSignal } from "../call-signal.ts";
import { withRandomRequestId } from "./request-ids.ts";

/** A reply other than a failure. */
export type SuccessReply = Exclude<EngineReply, { kind: "failed" } | { kind: "not-leader" }>;

/** The details of the error for each reason of a failure. */
const DETAILS: Readonly<Record<FailureReason, ErrorDetails>> = {
  "memory-full": { resource: "memory" },
  "backlog-full": { reason: "backlog-full", resource: "memory" },
  "content-changed": { reason: "content-changed" },
  "partition-unavailable": { reason: "partition-unavailable" },
  overloaded: { resource: "cpu" },
  "no-quorum": { resource: "quorum" },
  "partition-no-quorum": { reason: "partition-unavailable", resource: "quorum" },
};

/** The first result of a batch cancels the other waits, and a stack trace for each would be costly. */
const CANCELLED = cancelled();

/**
 * Sends a request to the group's leader. Rejects with the engine's failure, or with CANCELLED if the caller's signal
 * aborts. A first attempt whose request id the leader already knows is sent again with a random id.
 * A request with `isFirstTry` needs `host`, which supplies a new request id if the leader reports a collision.
 */
export function callEngine(
  engine: Pick<NodeEngine, "call" | "cancel">,
  group: GroupId,
  request: EngineRequest & { readonly caller: CallSignal | undefined },
  host?: Host,
): Promise<SuccessReply> {
  const { caller: signal } = request;
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(cancelled());
      return;
    }
    let isDone = false;
    const handle = engine.call(group, request, (reply) => {
      isDone = true;
      signal?.removeEventListener("abort", onAbort);
      if (reply.kind === "failed") reject(errorOfFailure(reply));
      else if (reply.kind === "not-leader")
        reject(
          new KQueueyError(
            "UNAVAILABLE",
            "the cluster has no leader at the moment: try again shortly",
          ),
        );
      else if (
        reply.kind === "known" &&
        (request.kind === "command" || request.kind === "receive")
      ) {
        const command = withRandomRequestId(must(host, "a first try has a host"), request.command);
        resolve(callEngine(engine, group, { ...request, command, isFirstTry: false }));
      } else resolve(reply);
    });
    function onAbort(): void {
      if (isDone) return;
      engine.cancel(handle);
      reject(CANCELLED);
    }
    if (!isDone) signal?.addEventListener("abort", onAbort);
  });
}

function errorOfFailure({ code, message, reason }: Failure): KQueueyError {
  return new KQueueyError(code, message, { details: { ...(reason && DETAILS[reason]) } });
}

/** Creates the error for a call whose caller has gone. */
export function cancelled(): KQueueyError {
  return new KQueueyError("CANCELLED", "the caller cancelled the call");
}

/**
 * An earlier attempt of the call took effect on a queue that has since been deleted and recreated under the same name.
 * The state machine reports this as a reused request id. No other cause is possible, because the id is derived from
 * everything that distinguishes two calls except the queue id.
 */
export class AppliedToDeletedQueueError extends KQueueyError {
  constructor(queue: string) {
    super(
      "INVALID_ARGUMENT",
      `the request id was already used on an earlier queue named ${queue}: use a unique request id per call`,
    );
  }
}

/** A call used an outdated location of its queue and has changed nothing. `QueueCalls` runs it again. */
export class OutdatedLocationError extends KQueueyError {
  constructor(queue: string) {
    super("UNAVAILABLE", `the partitions of queue ${queue} are being changed: try again`);
  }
}

/**
 * Returns a `catch` handler that turns `AppliedToDeletedQueueError` into `result`. A retry thus reports the original
 * success and is not applied to the new queue.
 */
export function ifAppliedToDeletedQueue<T>(result: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof AppliedToDeletedQueueError) return result;
    throw error;
  };
}

/** Converts the reason for which the state machine rejected a command into the error that the caller sees. */
export function rejectionError(reason: RejectionReason, queue: string): KQueueyError {
  switch (reason) {
    case "queue-not-found":
    case "queue-deleted":
      return queueNotFound(queue);
    case "session-expired":
      return new KQueueyError("SESSION_EXPIRED", "the session has expired: open a new one");
    case "request-id-reused":
      return new AppliedToDeletedQueueError(queue);
    case "in-flight-limit":
      return new KQueueyError(
        "LIMIT_REACHED",
        `queue ${queue} has reached its limit of in-flight messages: acknowledge or release some`,
      );
    case "limit-reached":
      return new KQueueyError(
        "LIMIT_REACHED",
        `queue ${queue} has reached a limit: too many tags or stored attributes, message groups, slots or deduplication ids`,
      );
    case "queue-full":
      return new KQueueyError(
        "QUEUE_FULL",
        `queue ${queue} has reached its maximum number of messages: send again once workers have caught up, or raise the maximum`,
      );
    case "task-running":
      return new KQueueyError(
        "TASK_RUNNING",
        `a move task is already running for queue ${queue}: wait for it to finish, or cancel it`,
      );
    case "task-not-found":
      return new KQueueyError(
        "TASK_NOT_FOUND",
        `queue ${queue} has no running move task with this id: list the queue's move tasks to check it`,
      );
    case "wrong-kind":
      return new KQueueyError(
        "INVALID_ARGUMENT",
        `the command does not match the type of queue ${queue}: FIFO queues require FIFO messages with a group id, and standard queues reject them`,
      );
    case "purged-recently":
      return new KQueueyError(
        "LIMIT_REACHED",
        `queue ${queue} was purged recently: try again later`,
      );
    case "superseded":
    case "slot-conflict":
      return new KQueueyError(
        "INVALID_ARGUMENT",
        "the slot of the message is occupied by another message: wait until that one has ended, or cancel it",
        { details: { reason: "slot-occupied" } },
      );
    case "not-as-expected":
    case "wrong-state":
    case "wrong-group":
    case "moved":
      return new KQueueyError("UNAVAILABLE", `queue ${queue} is being changed: try again`);
    case "malformed":
      return new KQueueyError(
        "INTERNAL",
        `the engine could not decode a command that this node created for queue ${queue}: please report this bug`,
      );
  }
}

/**
 * A `catch` handler for a send of which some messages are stored, or may be. An error that promises that nothing was
 * stored becomes UNAVAILABLE.
 */
export function throwAsPartial(error: unknown): never {
  if (!isNothingStored(error)) throw error;
  const text = `${error.message}; some messages may have been stored: retry the whole batch`;
  const { resource } = error.details;
  throw new KQueueyError(
    "UNAVAILABLE",
    text,
    resource === undefined ? {} : { details: { resource } },
  );
}

/** Returns true if a leader has rejected a valid command, and has stored none of its messages. */
export function isNothingStored(error: unknown): error is KQueueyError {
  if (!KQueueyError.is(error)) return false;
  const { code } = error;
  return code === "THROTTLED" || code === "STORAGE_FULL" || code === "LIMIT_REACHED";
}

/** Creates the QUEUE_NOT_FOUND error for `queue`. The command line rewrites its text, so the start must not change. */
export function queueNotFound(queue: string): KQueueyError {
  return new KQueueyError("QUEUE_NOT_FOUND", `queue ${queue} does not exist: create it first`);
}

/** Creates the error for an action that needs the newest feature level, which the cluster has not reached. */
export function levelTooLow(action: string): KQueueyError {
  const text = `${action} requires feature level ${LEVEL_MAX}: upgrade all nodes, then run kqueuey cluster upgrade`;
  return new KQueueyError("UNSUPPORTED", text);
}

/** Creates the error for a reply of the wrong kind, which means that the nodes disagree about the protocol. */
export function unexpectedReply(reply: SuccessReply): KQueueyError {
  return new KQueueyError(
    "INTERNAL",
    `unexpected engine reply of kind "${reply.kind}": please report this bug`,
  );
}

/** A `catch` handler that turns QUEUE_NOT_FOUND into undefined. */
export function ignoreNotFound(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
  throw error;
}
