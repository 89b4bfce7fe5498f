/** Cancels, reschedules and redrives single messages. */

import {
  isRecord,
  RELAXED_LIMITS,
  type RpcRequest,
  type RpcResponse,
  toDelayFields,
} from "@kqueuey/contract";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type {
  CancelOptions,
  CancelOutcome,
  DueTime,
  KeyTarget,
  MessageTarget,
  RedriveOutcome,
  RescheduleOptions,
  RescheduleOutcome,
} from "../api/queue-handle-types.ts";
import type { CallOptions } from "../api/types.ts";
import { checkMessageOptions, delayOf } from "../producer/outgoing-message.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import { limitOfRequests } from "../rpc/with-deadline.ts";
import {
  CALL_RULES,
  checkMessageId,
  checkOptions,
  checkValues,
  invalidValue,
  isId,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";

const CANCEL_RULES: RulesOf<CancelOptions> = {
  ...CALL_RULES,
  running: oneOf(true, false),
  descendants: oneOf(true, false),
};
const RESCHEDULE_RULES: RulesOf<RescheduleOptions> = {
  ...CALL_RULES,
  acceptIncomplete: oneOf(true, false),
};
const FLOW_OVERRIDES = { newFeature: "cancellations of descendants" } as const;
const UNCHANGED = ["in_flight", "moving", "gone"] as const;

/** Implements `QueueHandle.cancel`. */
export async function cancelMessage(
  calls: QueueCalls,
  target: MessageTarget | KeyTarget,
  given: CancelOptions,
): Promise<CancelOutcome> {
  const { running = false, descendants, ...options } = checkOptions("cancel", given, CANCEL_RULES);
  const { case: kind, value } = targetOf(target);
  // A message in a slot is never a parent.
  const { outcome } =
    descendants === true && kind !== "slot"
      ? await cancelFlow(calls, { running, target: { case: kind, value } }, options)
      : await calls.execute(
          "cancelMessage",
          { running, target: { case: kind, value }, ...calls.head() },
          options,
        );
  return knownOutcome(outcome, ["cancelled", ...UNCHANGED]);
}

/** A large flow needs several requests. Each has the client's time limit, unless the caller limits the whole call. */
async function cancelFlow(
  calls: QueueCalls,
  first: Pick<RpcRequest<"cancelFlow">, "running" | "target">,
  options: CallOptions,
): Promise<RpcResponse<"cancelFlow">> {
  const remaining = limitOfRequests("cancel", calls.timers, options);
  for (let { target } = first; ; ) {
    const request = { ...first, target, ...calls.head() };
    const response = await calls.execute("cancelFlow", request, remaining(), FLOW_OVERRIDES);
    if (response.outcome !== "unfinished") return response;
    target = { case: "messageId", value: response.messageId };
  }
}

/** Implements `QueueHandle.reschedule`. */
export async function rescheduleMessage(
  calls: QueueCalls,
  target: MessageTarget | KeyTarget,
  to: DueTime,
  given: RescheduleOptions,
): Promise<RescheduleOutcome> {
  const { acceptIncomplete = false, ...options } = checkOptions(
    "reschedule",
    given,
    RESCHEDULE_RULES,
  );
  const request = {
    acceptIncomplete,
    target: targetOf(target),
    ...toDelayFields(delayUntil(to, calls)),
    ...calls.head(),
  };
  const response = await calls.execute("rescheduleMessage", request, options);
  return knownOutcome(response.outcome, ["rescheduled", "dead_letter", ...UNCHANGED]);
}

/** Implements `QueueHandle.redrive`. */
export async function redriveMessage(
  calls: QueueCalls,
  messageId: string,
  given: CallOptions,
): Promise<RedriveOutcome> {
  const options = checkOptions("redrive", given, CALL_RULES);
  const request = { messageId: checkMessageId(messageId), ...calls.head() };
  const { outcome } = await calls.execute("retryMessage", request, options);
  if (outcome === "retried") return "redriven";
  return knownOutcome(outcome, ["not_dead_letter", ...UNCHANGED]);
}

function targetOf(target: MessageTarget | KeyTarget): {
  case: "messageId" | "slot" | "deduplicationId";
  value: string;
} {
  if (typeof target === "string") return { case: "messageId", value: target };
  const { slot, key }: { slot?: string; key?: string } = isRecord(target) ? target : {};
  checkValues({ slot, key }, { slot: isId, key: isId });
  if (slot !== undefined && key !== undefined)
    throw invalidValue("the target", target, "either { slot } or { key }, not both");
  if ((slot ?? key) !== undefined) rejectUnknownOptions("the target", target, { slot, key });
  if (slot !== undefined) return { case: "slot", value: slot };
  if (key !== undefined) return { case: "deduplicationId", value: key };
  const expected =
    'a message id, or a slot such as { slot: "user-7" }, or { key }, because a call changes one message: ' +
    "find the ids of several with peekMessages";
  throw invalidValue("the target", target, expected);
}

function delayUntil(to: DueTime, { timers }: QueueCalls): number {
  if (isRecord(to)) {
    checkMessageOptions(to);
    rejectUnknownOptions("the new time", to, { delayMs: true, at: true });
    const delayMs = delayOf(to, timers);
    if (delayMs !== undefined) return delayMs;
  }
  const expected = `{ delayMs } with at most ${RELAXED_LIMITS.messageDelayMs.max}, or { at } with a Date`;
  throw invalidValue("the new time", to, expected);
}
