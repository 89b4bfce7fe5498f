/** Guards the job control calls that need more checks than their rows in the operation table state. */
import { KQueueyError } from "@kqueuey/contract";
import type { CallContext } from "../broker/broker.ts";
import { completeAccepted } from "../broker/follow-ups/failed-completions.ts";
import type { FollowUpMessage, JobApi, QueueAccessCheck, Schedule } from "../broker/job-api.ts";
import { auditAccess, auditChange } from "./audit/call-audit.ts";
import type { Authorizer } from "./authorizer.ts";
import { authorizeAgain, type GuardCall } from "./call-guard.ts";
import { effectiveLeases } from "./limits/effective-leases.ts";
import { completionBytes, messageBytes } from "./limits/sent-bytes.ts";
import { authorizeSource, authorizeTarget } from "./move-authorization.ts";
import { senderCheckFor } from "./own-messages.ts";

/** Returns the job control calls of `broker` that have checks of their own. */
export function guardJobCalls(
  broker: JobApi,
  authorizer: Authorizer,
  guarded: GuardCall,
): Partial<JobApi> {
  return {
    ...guardMessageCalls(broker, authorizer, guarded),
    ...guardScheduleCalls(broker, authorizer, guarded),
    completeBatch: guarded("completeBatch", withAuthorizedTargets(broker, authorizer), {
      sizeOf: (entries) => entries.reduce((sum, entry) => sum + completionBytes(entry), 0),
      leasesOf: effectiveLeases,
    }),
    setGroupLimits: guarded(
      "setGroupLimits",
      (...args: Parameters<JobApi["setGroupLimits"]>) => broker.setGroupLimits(...args),
      { sizeOf: ({ groups }) => Buffer.byteLength(Object.keys(groups).join("")) },
    ),
    importMessages: guarded(
      "importMessages",
      (...args: Parameters<JobApi["importMessages"]>) => broker.importMessages(...args),
      { sizeOf: (messages) => messageBytes(messages.map(({ message }) => message)) },
    ),
  };
}

/** Returns the queues on which a follow-up message needs the right `send`. */
function queuesChangedBy({ queue, isTopic, message }: FollowUpMessage): string | string[] {
  if (isTopic) return [];
  const parent = message.job?.parent;
  return parent === undefined ? queue : [queue, parent.queue];
}

/** Refuses the entries that have a follow-up message which the caller may not send or publish. */
function withAuthorizedTargets(broker: JobApi, authorizer: Authorizer): JobApi["completeBatch"] {
  return (context, queue, entries) =>
    completeAccepted(
      entries,
      (entry) => {
        for (const { queue: target, isTopic, message } of entry.messages) {
          const parent = message.job?.parent;
          const rejection =
            authorizer.authorize(context, isTopic ? "publish" : "send", target) ??
            (parent && authorizer.authorize(context, "send", parent.queue));
          if (rejection === undefined) continue;
          authorizer.recordAudit(context, "complete", queue, rejection);
          throw rejection;
        }
        return entry;
      },
      (accepted) => broker.completeBatch(context, queue, accepted),
    );
}

function guardMessageCalls(
  broker: JobApi,
  authorizer: Authorizer,
  guarded: GuardCall,
): Partial<JobApi> {
  return {
    cancelMessage: guarded("cancelMessage", cancelAndAudit(broker, authorizer), {
      checksSender: (...[target]) => "messageId" in target || "key" in target,
    }),
    cancelMessages: guarded("cancelMessages", cancelGroupAndAudit(broker, authorizer)),
    cancelFlow: guarded("cancelFlow", cancelFlowAndAudit(broker, authorizer)),
    retryMessage: guarded("retryMessage", (context, queue, target) =>
      broker.retryMessage(context, queue, target, checkRetry(authorizer, context, queue)),
    ),
    complete: guarded(
      "complete",
      (...args: Parameters<JobApi["complete"]>) => broker.complete(...args),
      {
        sendsTo: (_source, { messages }) => new Set(messages.flatMap(queuesChangedBy)),
        publishesTo: ({ messages }) =>
          new Set(messages.flatMap((each) => (each.isTopic ? each.queue : []))),
        sizeOf: completionBytes,
        leasesOf: (completion, result) => effectiveLeases([completion], [result]),
      },
    ),
    getResult: guarded(
      "getResult",
      async (context, queue, query) => {
        const checkSender = senderCheckFor(authorizer, context, "getResult", queue);
        if (checkSender !== undefined)
          return broker.getResult(context, queue, { ...query, checkSender });
        const result = await broker.getResult(context, queue, query);
        const rejection = authorizeAgain(authorizer, context, "getResult", queue);
        if (rejection !== undefined) throw rejection;
        // A consumer awaits results as part of its work, whereas for any other key this call is a peek.
        if (authorizer.authorize(context, "receive", queue) !== undefined)
          auditAccess(authorizer, { context, what: "getResult", on: queue });
        return result;
      },
      { checksSender: () => true },
    ),
  };
}

/**
 * Audits a cancellation, unless the caller has sent the message or nothing was cancelled. A cancellation by slot does
 * not read the message, so its sender is unknown and it is audited.
 */
function cancelAndAudit(broker: JobApi, authorizer: Authorizer): JobApi["cancelMessage"] {
  return (context, queue, target) => {
    const requireOwn = senderCheckFor(authorizer, context, "cancelMessage", queue);
    let isOwn = requireOwn !== undefined;
    const checkSender = (sender: string | undefined): void => {
      requireOwn?.(sender);
      isOwn = sender === context.principal;
    };
    const done = broker.cancelMessage(context, queue, { ...target, checkSender }, (holder) => {
      const rejection = authorizeAgain(authorizer, context, "cancelMessage", holder);
      if (rejection !== undefined) throw rejection;
    });
    const record = (error?: unknown): void => {
      if (!isOwn) auditAccess(authorizer, { context, what: "cancelMessage", on: queue }, error);
    };
    done.then((outcome) => outcome === "cancelled" && record(), record);
    return done;
  };
}

/** Audits every call, because a caller can pass a cursor without having made a first call. */
function cancelGroupAndAudit(broker: JobApi, authorizer: Authorizer): JobApi["cancelMessages"] {
  const what = "cancelMessages";
  return (context, queue, query) => {
    const done = broker.cancelMessages(context, queue, query, {
      allows: (store) => authorizer.authorize(context, what, store) === undefined,
      check: checkUnnamedQueue(authorizer, context, what, `dead letters of ${queue}`),
    });
    const record = (error?: unknown): void =>
      auditChange(authorizer, { context, what, on: queue }, query, error);
    done.then(() => record(), record);
    return done;
  };
}

function cancelFlowAndAudit(broker: JobApi, authorizer: Authorizer): JobApi["cancelFlow"] {
  const what = "cancelFlow";
  return (context, queue, target) => {
    const check = checkUnnamedQueue(authorizer, context, what, "a part of this flow");
    const done = broker.cancelFlow(context, queue, target, check);
    const record = (error?: unknown): void =>
      auditChange(authorizer, { context, what, on: queue }, target, error);
    done.then(() => record(), record);
    return done;
  };
}

/**
 * Returns the check for the further queues that a cancellation reaches. The caller has not named them, so a refusal
 * names only a queue that it may see, and describes any other by its `contents`.
 */
function checkUnnamedQueue(
  authorizer: Authorizer,
  context: CallContext,
  what: "cancelMessages" | "cancelFlow",
  contents: string,
): (queue: string) => void {
  return (queue) => {
    const rejection = authorizeAgain(authorizer, context, what, queue);
    if (rejection === undefined) return;
    if (authorizer.visibilityFilter(context)?.(queue) !== false) throw rejection;
    const text = `The access key ${context.principal} lacks the right receive on a queue that stores ${contents}.`;
    throw new KQueueyError(rejection.code, text, { details: { right: "receive" } });
  };
}

/**
 * A retry needs the permissions of a move task that returns one message to its source. The broker names a holder only
 * if that is not the queue of the call.
 */
export function checkRetry(
  authorizer: Authorizer,
  context: CallContext,
  named: string,
): QueueAccessCheck {
  let holder = named;
  return (queue, role) => {
    if (role === "holder") holder = queue;
    const rejection =
      authorizer.authorize(context, "retryMessage", holder) ??
      authorizeSource(authorizer, context, { queue: holder, destination: undefined });
    if (rejection !== undefined) throw rejection;
    if (role === "holder") return;
    const denial =
      role === "subscriber"
        ? authorizeTarget(authorizer, context, queue)
        : authorizer.findDenial(context, "send", queue);
    if (denial === undefined) return;
    if (authorizer.visibilityFilter(context)?.(queue) !== false) throw denial;
    const text = `The access key ${context.principal} may not send to the queue to which this dead letter would return.`;
    throw new KQueueyError("ACCESS_DENIED", text, { details: { right: "send" } });
  };
}

function guardScheduleCalls(
  broker: JobApi,
  authorizer: Authorizer,
  guarded: GuardCall,
): Partial<JobApi> {
  const charge = (context: CallContext, bytes: number): void => {
    const throttled = authorizer.consumeRateLimit(context, bytes);
    if (throttled !== undefined) throw throttled;
  };
  const mayRead = (context: CallContext, queue: string): boolean =>
    authorizer.authorize(context, "peekMessages", queue) === undefined;
  const put: JobApi["putSchedule"] = async (context, queue, request) => {
    const { outcome, schedule } = await broker.putSchedule(context, queue, request);
    const isShown = schedule === undefined || mayRead(context, queue);
    return { outcome, schedule: isShown ? schedule : withoutMessage(schedule) };
  };
  const remove: JobApi["deleteSchedule"] = (...args) => broker.deleteSchedule(...args);
  const pause: JobApi["pauseSchedule"] = (...args) => broker.pauseSchedule(...args);
  const run: JobApi["runSchedule"] = async (context, queue, name) => {
    const { schedules } = await broker.listSchedules(context, queue, { name, limit: 1 });
    charge(context, messageBytes(schedules.map(({ definition }) => definition.message)));
    return broker.runSchedule(context, queue, name);
  };
  return {
    putSchedule: guarded("putSchedule", put, {
      sendsTo: (queue) => [queue],
      sizeOf: ({ definition }) => messageBytes([definition.message]),
      partOf: ({ name }) => name,
    }),
    listSchedules: guarded("listSchedules", async (context, queue, query) => {
      charge(context, 0);
      const page = await broker.listSchedules(context, queue, query);
      if (mayRead(context, queue)) return page;
      return { ...page, schedules: page.schedules.map(withoutMessage) };
    }),
    deleteSchedule: guarded("deleteSchedule", remove, { partOf: (name) => name }),
    pauseSchedule: guarded("pauseSchedule", pause, {
      sendsTo: (queue, { isPaused }) => (isPaused ? [] : [queue]),
      partOf: ({ name }) => name,
    }),
    runSchedule: guarded("runSchedule", run, {
      sendsTo: (queue) => [queue],
      chargesItself: true,
      partOf: (name) => name,
    }),
  };
}

/** Replaces the schedule's message with an empty one. No stored message is empty, so the APIs can tell them apart. */
function withoutMessage(schedule: Schedule): Schedule {
  const message = { body: new Uint8Array(0), attributes: [] };
  return { ...schedule, definition: { ...schedule.definition, message } };
}
