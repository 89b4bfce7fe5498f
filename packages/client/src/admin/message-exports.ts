/** The calls that read and remove messages without receiving them. */
import { fromDelayFields, RELAXED_LIMITS, type RpcResponse } from "@kqueuey/contract";
import type { CallOptions } from "../api/call-options.ts";
import type { ExportedMessage, ExportedPage, ExportOptions } from "../api/export-types.ts";
import {
  CALL_RULES,
  checkOptions,
  checkQueueName,
  integerInRange,
  invalidValue,
  isString,
  type RulesOf,
} from "../validation/arguments.ts";
import type { Admin } from "./admin.ts";
import { priorityOf } from "./job-details.ts";

const EXPORT: RulesOf<ExportOptions> = {
  ...CALL_RULES,
  after: isString,
  limit: integerInRange(RELAXED_LIMITS.batchEntries),
};

/** Implements the client's `exportMessages`. */
export async function exportMessages(
  admin: Admin,
  name: string,
  given: ExportOptions,
): Promise<ExportedPage> {
  const options = checkOptions("exportMessages", given, EXPORT);
  const { after = "", limit = 0 } = options;
  const request = { queue: checkQueueName(name), after, limit };
  const { messages, nextAfter, isPaused } = await admin.exchange(
    "exportMessages",
    request,
    options,
  );
  return { messages: messages.map(exportedOf), nextAfter, isPaused };
}

/** Implements the client's `removeMessages`. */
export async function removeMessages(
  admin: Admin,
  name: string,
  handles: readonly string[],
  given: CallOptions,
): Promise<void> {
  const options = checkOptions("removeMessages", given, CALL_RULES);
  if (!Array.isArray(handles) || handles.some((each) => typeof each !== "string"))
    throw invalidValue("handles", handles, "an array of the handles of exported messages");
  await admin.exchange("removeMessages", { queue: checkQueueName(name), handles }, options);
}

/** Implements the client's `lockExport`. */
export async function lockExport(
  admin: Admin,
  name: string,
  change: { readonly expected: string; readonly token: string },
  given: CallOptions,
): Promise<string> {
  const options = checkOptions("lockExport", given, CALL_RULES);
  for (const [field, value] of Object.entries(change))
    if (typeof value !== "string") throw invalidValue(field, value, "a string");
  const request = { queue: checkQueueName(name), ...change };
  return (await admin.exchange("lockExport", request, options)).token;
}

function exportedOf({
  messageId: id,
  handle,
  obstacle,
  message,
  deduplicationId: key,
  failure,
  order,
}: RpcResponse<"exportMessages">["messages"][number]): ExportedMessage {
  const { body, attributes = [], traceHeader, groupId, job } = message ?? {};
  const priority = priorityOf(job?.priority ?? "");
  return {
    id,
    handle,
    obstacle,
    key,
    failure,
    order: order && { source: Number(order.source), sequence: Number(order.sequence) },
    message: {
      body: body?.case === "data" ? body.value : new Uint8Array(0),
      attributes: Object.fromEntries(
        attributes.map(({ name, type, value }) => [name, { type, value: value.value ?? "" }]),
      ),
      traceHeader,
      groupId,
      delayMs: (message && fromDelayFields(message)) ?? 0,
      priority: priority === "normal" ? undefined : priority,
      ttlMs: job?.ttlMs === 0 ? undefined : job?.ttlMs,
      slot: job?.slot === "" ? undefined : job?.slot,
      ...(job?.uniqueSlot ? { slot: job.uniqueSlot, replace: false } : {}),
      keepResultMs: job?.keepResultMs === 0 ? undefined : job?.keepResultMs,
      ...(job?.cost !== undefined && { cost: job.cost }),
    },
  };
}
