/**
 * The native API's JobService, on the generated protobuf messages. Both transports share it. The broker validates the
 * job control parameters. This file checks what the API also checks in a send: queue names and new messages.
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import { decodeUtf8, must } from "@kqueuey/base";
import type {
  CancelMessageRequest,
  FollowUpMessage as FollowUpRequest,
  JobService,
  MessageResult,
  NewMessage as NewMessageRequest,
  RpcRequest,
  RpcResponseInit,
  ScheduleDefinition as ScheduleDefinitionRequest,
  ScheduleSchema,
} from "@kqueuey/contract";
import {
  errorToDetail,
  fromDelayFields,
  isTextId,
  JOB_LIMITS,
  KQueueyError,
  RELAXED_LIMITS,
  TEXT_ID_FORM,
  toDelayFields,
} from "@kqueuey/contract";
import type { NewMessage } from "../../broker/broker.ts";
import type { ExportedPage, ImportedMessage } from "../../broker/export-api.ts";
import { completeAccepted, errorOfCompletion } from "../../broker/follow-ups/failed-completions.ts";
import type {
  Completion,
  FollowUpMessage,
  JobResult,
  MessageTarget,
  Schedule,
  ScheduleInput,
} from "../../broker/job-api.ts";
import { hasSlot } from "../../broker/messages/job-options.ts";
import { listAllSchedules } from "./all-schedules.ts";
import { checkQueueName, checkRange, checkTopicName, contextFor } from "./caller.ts";
import type { ChildrenMethod } from "./children.ts";
import { subjectOf } from "./dead-letters.ts";
import type { Handler, Handlers } from "./handler-types.ts";
import { toChildCounts, toJobOptions } from "./job-conversion.ts";
import { totalBytes } from "./message-calls.ts";
import { validateMessage } from "./message-validation.ts";
import { bytesOf, fromNewMessage, toAttribute } from "./proto-conversion.ts";

const ORDER_RANGE = { min: 0, max: 2 ** 48 - 1 };

type JobMethod = Exclude<keyof typeof JobService.method, "deleteDeadLetters" | ChildrenMethod>;

/** The handlers of JobService. */
export const JOB_HANDLERS: Handlers<JobMethod> = {
  async cancelMessage(broker, caller, { target, running, sequence, requestId, ...subject }) {
    const { queue, ...selected } = subjectOf(subject);
    if (selected.selection !== undefined && target.case !== "messageId")
      throw new KQueueyError("INVALID_ARGUMENT", "a selection requires a message_id");
    const context = contextFor(caller, queue, requestId);
    checkRange("sequence", Number(sequence), ORDER_RANGE);
    const which = {
      ...(running && { includesRunning: running }),
      ...(sequence > 0n && target.case === "messageId" && { sequence: Number(sequence) }),
      ...selected,
      ...fromTarget(target),
    };
    return { outcome: await broker.cancelMessage(context, queue, which) };
  },
  async cancelMessages(
    broker,
    caller,
    { queue, groupId, running, deadLetters, cursor, requestId },
  ) {
    const context = contextFor(caller, queue, requestId);
    checkTextId("group_id", groupId);
    const query = { groupId, includesRunning: running, includesDeadLetters: deadLetters, cursor };
    return broker.cancelMessages(context, queue, query);
  },
  async cancelFlow(broker, caller, { queue, target, running, requestId }) {
    const context = contextFor(caller, queue, requestId);
    if (target.case === undefined)
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        "the request must have a deduplication_id or a message_id",
      );
    const root = target.case === "messageId" ? { messageId: target.value } : { key: target.value };
    return broker.cancelFlow(context, queue, {
      ...root,
      ...(running && { includesRunning: running }),
    });
  },
  async rescheduleMessage(
    broker,
    caller,
    { queue, target, acceptIncomplete, requestId, ...delay },
  ) {
    const context = contextFor(caller, queue, requestId);
    const change = {
      target: fromTarget(target),
      delayMs: fromDelayFields(delay) ?? 0,
      ...(acceptIncomplete && { acceptsIncomplete: true }),
    };
    return { outcome: await broker.rescheduleMessage(context, queue, change) };
  },
  async retryMessage(broker, caller, { messageId, sequence, requestId, ...subject }) {
    const { queue, ...selected } = subjectOf(subject);
    const context = contextFor(caller, queue, requestId);
    checkRange("sequence", Number(sequence), ORDER_RANGE);
    const target = { messageId, ...(sequence > 0n && { sequence: Number(sequence) }), ...selected };
    return { outcome: await broker.retryMessage(context, queue, target) };
  },
  pauseGroup: setGroupPaused(true),
  resumeGroup: setGroupPaused(false),
  async setGroupLimits(broker, caller, { queue, groups, requestId }) {
    await broker.setGroupLimits(contextFor(caller, queue, requestId), queue, { groups });
    return {};
  },
  async exportMessages(broker, caller, { queue, after, limit }) {
    const { batchEntries } = RELAXED_LIMITS;
    const query = { after, limit: limit === 0 ? batchEntries.max : limit };
    checkRange("limit", query.limit, batchEntries);
    return toExportedPage(await broker.exportMessages(contextFor(caller, queue, ""), queue, query));
  },
  async removeMessages(broker, caller, { queue, handles }) {
    checkRange("the number of handles", handles.length, { ...RELAXED_LIMITS.batchEntries, min: 0 });
    await broker.removeMessages(contextFor(caller, queue, ""), queue, handles);
    return {};
  },
  async importMessages(broker, caller, { queue, messages }) {
    const context = contextFor(caller, queue, "");
    checkRange("the number of messages", messages.length, {
      ...RELAXED_LIMITS.batchEntries,
      min: 0,
    });
    const imported = messages.map(fromImportedMessage);
    const bytes = totalBytes(imported.map(({ message }) => message));
    checkRange("the size of the messages", bytes, { ...RELAXED_LIMITS.batchBytes, min: 0 });
    return { results: [...(await broker.importMessages(context, queue, imported))] };
  },
  async lockExport(broker, caller, { queue, expected, token }) {
    if (token !== "") checkTextId("token", token);
    return {
      token: await broker.lockExport(contextFor(caller, queue, ""), queue, { expected, token }),
    };
  },
  async complete(broker, caller, request) {
    const { queue, requestId } = request;
    const context = contextFor(caller, queue, requestId);
    const { outcome, messageIds } = await broker.complete(context, queue, fromCompletion(request));
    return { outcome, messageIds: [...messageIds] };
  },
  async completeBatch(broker, caller, { queue, entries, requestId }) {
    const context = contextFor(caller, queue, requestId);
    checkRange("the number of entries", entries.length, RELAXED_LIMITS.batchEntries);
    const results = await completeAccepted(
      entries,
      (entry) => ({
        requestId: contextFor(caller, queue, entry.requestId).requestId,
        ...fromCompletion(entry),
      }),
      (accepted) => broker.completeBatch(context, queue, accepted),
    );
    return {
      results: results.map((each) =>
        each.outcome === "error"
          ? { outcome: each.outcome, error: errorToDetail(errorOfCompletion(each)) }
          : { outcome: each.outcome, messageIds: [...each.messageIds] },
      ),
    };
  },
  async getResult(broker, caller, { queue, messageId, messageIds, slot, waitMs }) {
    const context = contextFor(caller, queue, "");
    if (slot !== "") {
      if (messageId !== "" || messageIds.length > 0)
        throw new KQueueyError("INVALID_ARGUMENT", "give either a slot or message ids, not both");
      const [found] = await broker.getResult(context, queue, { messageIds, slot, waitMs });
      const result = toResult(must(found, "a call returns at least one result"));
      return { ...result, messageId: found?.messageId || undefined };
    }
    if (messageIds.length === 0) {
      const [found] = await broker.getResult(context, queue, { messageIds: [messageId], waitMs });
      return {
        ...toResult(must(found, "a call returns at least one result")),
        messageId: undefined,
      };
    }
    if (messageId !== "")
      throw new KQueueyError("INVALID_ARGUMENT", "give either message_id or message_ids, not both");
    checkRange("the number of message_ids", messageIds.length, JOB_LIMITS.resultsPerCall);
    const found = await broker.getResult(context, queue, { messageIds, waitMs });
    return { results: found.map(toResult) };
  },
  async putSchedule(broker, caller, { queue, name, definition, onlyIfMissing, requestId }) {
    const context = contextFor(caller, queue, requestId);
    const put = { name, definition: fromDefinition(definition), onlyIfMissing };
    const { outcome, schedule } = await broker.putSchedule(context, queue, put);
    return { outcome, schedule: schedule && toSchedule(schedule) };
  },
  async listSchedules(broker, caller, request) {
    const { queue, after, limit, name } = request;
    if (queue === "") {
      const all = await listAllSchedules(broker, caller, request);
      const schedules = all.schedules.map((each) => ({ ...toSchedule(each), queue: each.queue }));
      return { schedules, nextAfter: all.nextAfter };
    }
    const context = contextFor(caller, queue, "");
    const page = await broker.listSchedules(context, queue, { after, limit, name });
    const { schedules, nextAfter } = page;
    return { schedules: schedules.map(toSchedule), nextAfter };
  },
  async deleteSchedule(broker, caller, { queue, name, requestId }) {
    await broker.deleteSchedule(contextFor(caller, queue, requestId), queue, name);
    return { changed: true };
  },
  pauseSchedule: setPaused(true),
  resumeSchedule: setPaused(false),
  async runSchedule(broker, caller, { queue, name, requestId }) {
    return broker.runSchedule(contextFor(caller, queue, requestId), queue, name);
  },
};

function setGroupPaused(isPaused: boolean): Handler<"pauseGroup" | "resumeGroup"> {
  return async (broker, caller, { queue, groupId, requestId }) => {
    await broker.pauseGroup(contextFor(caller, queue, requestId), queue, { groupId, isPaused });
    return {};
  };
}

function setPaused(isPaused: boolean): Handler<"pauseSchedule" | "resumeSchedule"> {
  return async (broker, caller, { queue, name, requestId }) => {
    const context = contextFor(caller, queue, requestId);
    return { changed: await broker.pauseSchedule(context, queue, { name, isPaused }) };
  };
}

function toResult(found: JobResult): Omit<MessageResult, "$typeName" | "$unknown"> {
  const { messageId, status, result, progress, failure, children } = found;
  return {
    messageId,
    status,
    result: result === undefined ? { case: undefined } : toTextOrData(result),
    progress,
    failure,
    children: children && toChildCounts(children),
  };
}

function toExportedPage({ messages, ...page }: ExportedPage): RpcResponseInit<"exportMessages"> {
  return {
    messages: messages.map(({ message, order, ...fields }) => ({
      ...fields,
      order: order && { source: BigInt(order.source), sequence: BigInt(order.sequence) },
      message: {
        body: { case: "data", value: message.body },
        attributes: message.attributes.map(toAttribute),
        traceHeader: message.traceHeader,
        groupId: message.groupId,
        job: message.job && toJobOptions(message.job),
        ...toDelayFields(message.delayMs ?? 0),
      },
    })),
    ...page,
  };
}

function fromImportedMessage(
  given: RpcRequest<"importMessages">["messages"][number],
  index: number,
): ImportedMessage {
  const field = `messages[${index}]`;
  const { importId } = given;
  checkTextId(`${field}.import_id`, importId);
  const message = checkedMessage(`${field}.message`, given.message);
  if (!hasSlot(message)) return { importId, message };
  if (given.order === undefined)
    throw new KQueueyError("INVALID_ARGUMENT", `${field} has a slot, so it needs an order`);
  const order = { source: Number(given.order.source), sequence: Number(given.order.sequence) };
  checkRange(`${field}.order.source`, order.source, ORDER_RANGE);
  checkRange(`${field}.order.sequence`, order.sequence, ORDER_RANGE);
  return { importId, message, order };
}

function checkTextId(field: string, text: string): void {
  if (!isTextId(text))
    throw new KQueueyError("INVALID_ARGUMENT", `${field} must have ${TEXT_ID_FORM}`);
}

function fromTarget(target: CancelMessageRequest["target"]): MessageTarget {
  switch (target.case) {
    case "messageId":
      return { messageId: target.value };
    case "slot":
      return { slot: target.value };
    case "deduplicationId":
      return { key: target.value };
    case undefined:
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        "the request must have a deduplication_id, a message_id or a slot",
      );
  }
}

function fromCompletion(
  given: Pick<RpcRequest<"complete">, "receiptHandle" | "result" | "messages">,
): Completion {
  const { receiptHandle, result, messages } = given;
  return {
    receiptHandle,
    result: result.case === "text" || result.case === "data" ? bytesOf(result) : undefined,
    omissionReason: result.case === "omissionReason" ? result.value : undefined,
    messages: fromFollowUps(messages),
  };
}

function fromFollowUps(messages: readonly FollowUpRequest[]): FollowUpMessage[] {
  const { max } = JOB_LIMITS.followUpMessages;
  if (messages.length > max) {
    throw new KQueueyError(
      "BATCH_TOO_LARGE",
      `the call has ${messages.length} follow-up messages; at most ${max} are allowed`,
      { details: { entries: messages.length, entriesMax: max } },
    );
  }
  return messages.map(({ queue, topic, message }, index) => {
    const field = `messages[${index}]`;
    if (topic === "") {
      checkQueueName(queue);
      return { queue, message: checkedMessage(`${field}.message`, message) };
    }
    if (queue !== "") {
      throw new KQueueyError("INVALID_ARGUMENT", `${field} must have a queue or a topic, not both`);
    }
    checkTopicName(topic);
    return { queue: topic, isTopic: true, message: checkedMessage(`${field}.message`, message) };
  });
}

/** Converts and validates a message. An error names the request's `field` that holds it. */
function checkedMessage(field: string, given: NewMessageRequest | undefined): NewMessage {
  if (given === undefined) throw new KQueueyError("INVALID_ARGUMENT", `${field} is missing`);
  const message = fromNewMessage(given);
  const error = validateMessage(message, RELAXED_LIMITS);
  if (error === undefined) return message;
  throw new KQueueyError(error.code, `${field}: ${error.message}`);
}

function fromDefinition(definition: ScheduleDefinitionRequest | undefined): ScheduleInput {
  if (definition?.timing.case === undefined) {
    throw new KQueueyError("INVALID_ARGUMENT", "definition must have either cron or every_ms");
  }
  const { timing, timeZone, missed, overlap } = definition;
  return {
    timing: timing.case === "cron" ? { cron: timing.value } : { everyMs: timing.value },
    message: checkedMessage("definition.message", definition.message),
    timeZone,
    missed,
    overlap,
  };
}

function toSchedule(schedule: Schedule): MessageInitShape<typeof ScheduleSchema> {
  const { name, isPaused, nextRunsMs, lastRunMs } = schedule;
  const { timing, timeZone, message, missed, overlap } = schedule.definition;
  const { body, attributes, traceHeader, groupId, job } = message;
  return {
    name,
    isPaused,
    definition: {
      timing:
        "cron" in timing
          ? { case: "cron", value: timing.cron }
          : { case: "everyMs", value: timing.everyMs },
      timeZone,
      missed,
      overlap,
      // The body is empty only if the caller may not read the queue's messages.
      ...(body.length > 0 && {
        message: {
          body: toTextOrData(body),
          attributes: attributes.map(toAttribute),
          traceHeader,
          groupId,
          job: job && toJobOptions(job),
        },
      }),
    },
    nextRunsMs: nextRunsMs.map(BigInt),
    lastRunMs: lastRunMs === undefined ? undefined : BigInt(lastRunMs),
  };
}

function toTextOrData(bytes: Uint8Array): NewMessageRequest["body"] {
  const text = decodeUtf8(bytes);
  return text === undefined ? { case: "data", value: bytes } : { case: "text", value: text };
}
