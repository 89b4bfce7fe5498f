/** Finds the parents of a run, and the evidence about each of them, for the checkers of fan-in. */
import { isSameParent, type Parent, Places } from "../../auditor/jobs/fan-in-model.ts";
import type { Address } from "../../history/event.ts";
import type { JobQueue } from "./job-facts.ts";

/** A parent, and where it has waited. */
export interface Located {
  readonly parent: Parent;
  readonly home: JobQueue;
  readonly address: Address;
}

/** Returns every parent that was sent to the queues. */
export function locateParents(queues: readonly JobQueue[]): Located[] {
  return queues.flatMap((home) =>
    [...home.model.jobs.parents].map(([sequence, parent]) => {
      const address = { group: home.auditor.rules.group, queue: home.model.id, sequence };
      return { parent, home, address };
    }),
  );
}

/** Returns the places of a parent from the endings in all groups up to a true time, regardless of any report. */
export function endedBy(ms: number, { address }: Located, queues: readonly JobQueue[]): Places {
  const places = new Places();
  for (const { model, log } of queues) {
    for (const { place, state, index } of model.jobs.endings) {
      if (isSameParent(place, address) && log.timeOf(index) <= ms) places.raise(place.index, state);
    }
  }
  return places;
}

/** Returns the index of the first entry after which a replica had released the parent, whatever the model says. */
export function observedRelease({ home, address }: Located): number | undefined {
  return home.snapshots.find(({ messages }) =>
    messages.some(({ sequence, job }) => sequence === address.sequence && !job?.waitsForChildren),
  )?.index;
}
