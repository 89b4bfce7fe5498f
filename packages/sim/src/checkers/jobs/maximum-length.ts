/**
 * Checks that a send, a tick or a follow-up message from the same Raft group never takes a queue beyond its maximum
 * length. Dead letters, retries and follow-up messages from an outbox may, and a replacement in a slot needs no room.
 */
import type { JobCheck } from "./job-facts.ts";

/** Examines each snapshot in which a message has appeared that needed room. */
export const maximumLength: JobCheck = {
  name: "maximum-length",
  promise: "sends never exceed the maximum length of a queue",
  *check({ queues }) {
    for (const { model, snapshots, arrivals } of queues) {
      for (const [at, { index, attributes, messages }] of snapshots.entries()) {
        const { maxMessages } = attributes.jobs;
        const before = snapshots[at - 1];
        if (messages.length <= maxMessages || before?.attributes !== attributes) continue;
        const added = arrivals.filter((arrival) => arrival.index === index);
        // The messages that may exceed the maximum can have arrived later in the same entry.
        const exempt = added.filter(
          ({ isMoved, view }) => isMoved || (view.job?.slot ?? "") !== "",
        );
        const needsRoom = added.find((arrival) => !exempt.includes(arrival));
        const length = messages.length - exempt.length;
        if (needsRoom !== undefined && length > maxMessages)
          yield `at index ${index}, ${needsRoom.body} made ${model.name} hold ${length} of at most ${maxMessages} messages`;
      }
    }
  },
};
