/** Cancels, reschedules and redrives single messages. */

import { isRecord, RELAXED_LIMITS, type RpcRequest, toDelayFields } from "@kqueuey/contract";
import {
  type CancelledFlow,
  cancelWholeFlow,
  type FlowTarget,
} from "../admin/flow-cancellation.ts";
import { adminOf } from "../admin/move-tasks.ts";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type { ClusterClient } from "../api/client-types.ts";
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
function cancelFlow(
  calls: QueueCalls,
  first: Pick<RpcRequest<"cancelFlow">, "running" | "target">,
  options: CallOptions,
): Promise<CancelledFlow> {
  const remaining = limitOfRequests("cancel", calls.timers, options);
  return cancelWholeFlow(first.target, (target) =>
    calls.execute("cancelFlow", { ...first, target, ...calls.head() }, remaining(), FLOW_OVERRIDES),
  );
}

/** Like `cancel` with `descendants`, but it also counts them, which the command line reports. */
export async function cancelCountingDescendants(
  client: ClusterClient,
  { queue, target }: { readonly queue: string; readonly target: string | KeyTarget },
  { running = false, ...options }: Omit<CancelOptions, "descendants">,
): Promise<{ readonly outcome: CancelOutcome; readonly descendants: number }> {
  const admin = adminOf(client);
  const first: FlowTarget =
    typeof target === "string"
      ? { case: "messageId", value: target }
      : { case: "deduplicationId", value: target.key };
  const { outcome, descendants } = await cancelWholeFlow(first, (next) => {
    const request = { queue, target: next, running, requestId: admin.nextRequestId() };
    return admin.exchange("cancelFlow", request, options, { queue, ...FLOW_OVERRIDES });
  });
  return { outcome: knownOutcome(outcome, ["cancelled", ...UNCHANGED]), descendants };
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
