/** Draws the options of messages and the attributes of queues. A new property of either is added here. */
import type { NewQueueAttributes } from "../../../../../packages/client/src/index.ts";
import { withoutOneOption } from "../step.ts";
import type { Choices, LabelledMessage } from "./choices.ts";
import type { QueueRole } from "./queue-roles.ts";

/** The message groups that programs use. */
export const GROUPS: readonly string[] = ["a", "b", "c"];
/** It adds no token during a program, because the end of an arbitrary debt could race with a call. */
export const COST_RATE = { count: 10, burst: 10, perMs: 86_400_000, unit: "cost" } as const;
/** The largest cost is above the burst of that rate. */
const COSTS = [2, 4, 25];
const KEYS = ["k1", "k2", "k3"];
/** Every message of this slot has a delay. */
const DEBOUNCED = "debounced";
/** The names of the slots that programs use. */
export const SLOTS: readonly string[] = ["s1", "s2", DEBOUNCED];

/** Draws a message that has only the options that its queue needs. */
export function plainMessage(choices: Choices, { kind }: QueueRole): LabelledMessage {
  const body = choices.newLabel();
  return kind === "fifo" || kind === "grouped"
    ? { body, groupId: choices.random.pick(GROUPS) }
    : { body };
}

/** Draws a message with the options that a follow-up message may have. */
export function followUpMessage(choices: Choices, queue: QueueRole): LabelledMessage {
  const key = choices.random.pick(KEYS);
  return {
    ...jobMessage(choices, queue),
    // A message with a key waits for room in a full standard queue, and would then race with later steps.
    ...(queue.kind !== "bounded" && choices.uses("keys") && { key }),
    ...(choices.uses("results") && { keepResultMs: choices.duration("keepResult") }),
  };
}

function jobMessage(choices: Choices, queue: QueueRole): LabelledMessage {
  const slot = choices.random.pick(SLOTS);
  const { random } = choices;
  const isStandard = queue.kind !== "fifo";
  const isUnique = choices.has("unique-slots") && random.chance(1, 2);
  return {
    ...plainMessage(choices, queue),
    ...(random.chance(1, 3) && { groupId: random.pick(GROUPS) }),
    ...(random.chance(1, 8) && { attributes: { colour: "red" }, traceHeader: "Root=1" }),
    ...maybeCost(choices),
    ...(choices.uses("expiry", 5) && { ttlMs: choices.duration("ttl") }),
    ...(isStandard && choices.uses("delays", 5) && { delayMs: choices.duration("delay") }),
    ...(isStandard &&
      choices.uses("priorities") && { priority: random.pick(["high", "low"] as const) }),
    ...(isStandard &&
      choices.uses("slots", isUnique ? 1 : 3) && {
        slot,
        ...(isUnique && { replace: false }),
        ...(queue.kind === "grouped" &&
          !choices.has("slots-across-groups") && { groupId: GROUPS[SLOTS.indexOf(slot)] }),
        ...(slot === DEBOUNCED
          ? { delayMs: choices.duration("delay") }
          : !isUnique && choices.uses("delays") && { maxDelayMs: choices.duration("delay") }),
      }),
  };
}

/** Sometimes draws a cost. It draws no random number in a program without costs. */
export function maybeCost(choices: Choices): { readonly cost?: number } {
  const hasCost = choices.has("tenants") && choices.random.chance(1, 2);
  return hasCost ? { cost: choices.random.pick(COSTS) } : {};
}

/** Draws a message with any options. */
export function anyMessage(choices: Choices, queue: QueueRole): LabelledMessage {
  return {
    ...jobMessage(choices, queue),
    ...(choices.uses("keys", 5) && { key: choices.random.pick(KEYS) }),
    ...(choices.uses("results", 2) && { keepResultMs: choices.duration("keepResult") }),
  };
}

/** Returns the versions of a message that each lack one option. */
export function simplerMessages(message: LabelledMessage): LabelledMessage[] {
  return withoutOneOption(message, ["body"]);
}

/** Draws attributes that can be set at any time. */
export function changeableAttributes(
  choices: Choices,
  { kind, deadLetters }: QueueRole,
): Omit<NewQueueAttributes, "deadLetter"> {
  const { random } = choices;
  const visibilityTimeoutMs = choices.duration("lease");
  if (deadLetters === undefined) return { visibilityTimeoutMs };
  const rate = { count: 2, burst: 2, perMs: choices.duration("ratePeriod") };
  const ofCosts = choices.has("tenants") ? [{ rate: COST_RATE }, { rate: COST_RATE }] : [];
  const limit = random.pick([{ inFlight: 1 }, { inFlight: 2 }, { rate }, ...ofCosts]);
  // The jitter is a hash of the sequence number, which is a freedom.
  const retry = { initialMs: choices.duration("delay"), factor: 1, jitterPercent: 0 };
  return {
    visibilityTimeoutMs,
    ...(choices.uses("delays") && { retry }),
    ...(choices.uses("delays", 12) && { delayMs: choices.duration("delay") }),
    ...(choices.uses("retention") && { retentionMs: choices.duration("retention") }),
    ...(choices.uses("expiry") && { deadLetterExpired: true }),
    ...(kind !== "unordered" &&
      choices.uses("limits", kind === "grouped" ? 1 : 3) && {
        groupLimit: limit,
        ...(random.chance(1, 3) && { groupOverrides: { a: {} } }),
      }),
    ...(kind === "bounded" && choices.uses("limits") && { limit }),
    ...(kind === "bounded" && choices.has("max-length") && { maxMessages: random.between(2, 5) }),
  };
}

/** Draws the attributes of a new queue. */
export function newAttributes(choices: Choices, queue: QueueRole): NewQueueAttributes {
  const { kind, deadLetters } = queue;
  const maximumReceives = choices.random.pick([1, 1, 2]);
  return {
    ...changeableAttributes(choices, queue),
    ...(deadLetters !== undefined &&
      choices.has("dead-letters") && { deadLetter: { queue: deadLetters.name, maximumReceives } }),
    ...(kind === "fifo" && {
      fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: true },
    }),
    // Otherwise every tenth delivery of each partition ignores priorities, and a limit would admit other messages.
    ...(kind === "grouped" && { strictPriority: true }),
  };
}
