/**
 * Checks that a slot never has two messages in flight, and that its newest payload is not lost. Only a cancellation or
 * an expiry may keep the last message that was sent to a slot from being delivered.
 */
import type { Message } from "../../auditor/model.ts";
import { countBy, type JobCheck, type JobQueue } from "./job-facts.ts";

/** Examines the slots in each snapshot, and the last send to each slot. */
export const slots: JobCheck = {
  name: "slots",
  promise: "a slot has at most one message in flight, and its newest payload is delivered",
  *check({ queues }) {
    for (const queue of queues) {
      yield* checkInFlight(queue);
      yield* checkNewest(queue);
    }
  },
};

function* checkInFlight({ model, snapshots }: JobQueue): Iterable<string> {
  for (const { index, messages } of snapshots) {
    const inFlight = messages.filter(({ state }) => state === "in-flight");
    for (const [slot, count] of countBy(inFlight, ({ job }) => job?.slot ?? "")) {
      if (slot !== "" && count > 1)
        yield `at index ${index}, slot ${slot} of ${model.name} has ${count} messages in flight`;
    }
  }
}

function* checkNewest({ model, records, snapshots }: JobQueue): Iterable<string> {
  const newest = new Map<string, Message>();
  for (const message of records) newest.set(message.job?.slot ?? "", message);
  newest.delete("");
  for (const [slot, message] of newest) {
    // Any other fate, such as a cancellation or an expiry, needs no delivery.
    if (message.fate !== "tombstoned") continue;
    const wasLeased = snapshots.some(({ messages }) =>
      messages.some(
        ({ entry, offset, state }) =>
          entry === message.entry && offset === message.offset && state === "in-flight",
      ),
    );
    if (!wasLeased)
      yield `${message.body}, the newest message of slot ${slot} in ${model.name}, was never delivered`;
  }
}
