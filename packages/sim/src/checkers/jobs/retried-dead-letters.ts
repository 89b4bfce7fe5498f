/**
 * Checks that every retry or redrive of a dead letter brings it back to its source exactly once, and that nothing else
 * but a move task does. The job workload deletes no queue that has dead letters.
 */
import type { Message } from "../../auditor/model.ts";
import { countBy, type JobCheck } from "./job-facts.ts";

/** Compares the retries in the log with the number of times that each message appeared in its source queue. */
export const retriedDeadLetters: JobCheck = {
  name: "retried-dead-letters",
  promise: "a retried dead letter returns exactly once",
  *check({ queues }) {
    const all = queues.flatMap(({ records }) => records);
    const deadLetters = all.filter(({ source }) => source > 0);
    const retried = all.filter((each) => (each.source > 0 ? isRetried(each) : isMovedByTask(each)));
    const started = countBy(retried, ({ id }) => id);
    const finished = countBy(
      retried.filter(({ fate }) => fate !== undefined),
      ({ id }) => id,
    );
    // No snapshot shows a message that was purged, or replaced in its slot, by the entry that stored it.
    const unseen = countBy(
      all.filter(
        (each) =>
          each.source === 0 &&
          (each.fate === "purged" || each.fate === "replaced") &&
          each.arrivedAt === each.leftAt,
      ),
      ({ id }) => id,
    );
    // A replacement in a slot takes over a position, so a position alone does not identify a message.
    const stays = queues.flatMap(({ model, arrivals }) =>
      arrivals.map(({ id, view }) => ({ id, view, key: `${model.id} ${view.sequence} ${id}` })),
    );
    const inSources = stays.filter(({ view }) => view.sourceQueue === undefined);
    const appearances = countBy(
      new Map(inSources.map(({ key, id }) => [key, id])).values(),
      (id) => id,
    );
    for (const { id, body } of deadLetters) {
      // The first appearance is not a return. The message cannot have become a dead letter in the entry that stored it.
      const returns = (appearances.get(id) ?? 1) + (unseen.get(id) ?? 0) - 1;
      if (returns > (started.get(id) ?? 0) || returns < (finished.get(id) ?? 0))
        yield `${body} was retried ${started.get(id) ?? 0} times, but returned ${returns} times`;
    }
  },
};

function isMovedByTask({ fate, departures }: Message): boolean {
  if (departures.some(({ purpose, state }) => purpose === "move" && state === "stored"))
    return true;
  return fate === "moved" && departures[0]?.purpose !== "follow-up";
}

function isRetried({ fate, departures }: Message): boolean {
  // A redriven message can be purged in the dead-letter queue after its source has stored it.
  return (
    fate === "moved" ||
    departures.some(
      ({ purpose, state, hasCollided }) =>
        (purpose === "retry" && !hasCollided) || state === "stored",
    )
  );
}
