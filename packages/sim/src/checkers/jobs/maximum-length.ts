/**
 * Checks that a send or a tick never takes a queue beyond its maximum length. Dead letters, retries and follow-up
 * messages may, a replacement in a slot needs no room, and a message in transit takes none in its source.
 */
import type { JobCheck } from "./job-facts.ts";

/** Examines each snapshot in which a message has appeared that needed room. */
export const maximumLength: JobCheck = {
  name: "maximum-length",
  promise: "sends never exceed the maximum length of a queue",
  *check({ queues }) {
    const followUps = new Set(
      queues.flatMap(({ model }) => model.jobs.followUps.map(({ body }) => body)),
    );
    for (const { model, snapshots, arrivals } of queues) {
      for (const [at, { index, attributes, messages }] of snapshots.entries()) {
        const { maxMessages } = attributes.jobs;
        const before = snapshots[at - 1];
        if (messages.length <= maxMessages || before?.attributes !== attributes) continue;
        const added = arrivals.filter((arrival) => arrival.index === index);
        // The messages that may exceed the maximum can have arrived later in the same entry.
        const exempt = added.filter(
          ({ isMoved, view, body }) =>
            isMoved || followUps.has(body) || (view.job?.slot ?? "") !== "",
        );
        const needsRoom = added.find((arrival) => !exempt.includes(arrival));
        const length = messages.filter(({ state }) => state !== "moving").length - exempt.length;
        if (needsRoom !== undefined && length > maxMessages)
          yield `at index ${index}, ${needsRoom.body} made ${model.name} hold ${length} of at most ${maxMessages} messages`;
      }
    }
  },
};
