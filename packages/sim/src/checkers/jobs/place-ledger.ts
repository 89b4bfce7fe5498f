/** Collects marks by parent, whichever Raft group's log they come from. */
import { type Place, type PlaceMark, Places } from "../../auditor/jobs/fan-in-model.ts";

/** The places of all parents, as a set of marks makes them. */
export class PlaceLedger {
  readonly #parents = new Map<string, Places>();

  add({ place, state }: PlaceMark): void {
    this.placesOf(place).raise(place.index, state);
  }

  /** Whether the place has the state of the mark, or a higher one. */
  covers({ place, state }: PlaceMark): boolean {
    return this.placesOf(place).hasReached(place.index, state);
  }

  placesOf({ group, queue, sequence }: Omit<Place, "index">): Places {
    const key = `${group} ${queue} ${sequence}`;
    const places = this.#parents.get(key) ?? new Places();
    this.#parents.set(key, places);
    return places;
  }
}
