/**
 * Keeps the bodies of finished messages on disk until the history has their excerpts. Storage counts the live bodies of
 * each log entry, so a pin withholds the releases of its entry. Nothing here is replicated.
 */

type EachEntry = (entry: number, count: number) => void;

/** The pinned log entries of one Raft group. */
export class BodyPins {
  readonly #entries = new Map<number, { pins: number; withheld: number }>();
  readonly #release: EachEntry;

  constructor(release: EachEntry) {
    this.#release = release;
  }

  /** Pins the entry of a live body. A loaded pin may be all that keeps its entry, so it counts as one live body. */
  pin(entry: number, isLoaded = false): void {
    const pinned = this.#entries.get(entry);
    if (pinned === undefined) this.#entries.set(entry, { pins: 1, withheld: Number(isLoaded) });
    else pinned.pins += 1;
  }

  /** Removes a pin. The last pin of an entry releases the bodies that were withheld. */
  unpin(entry: number): void {
    const pinned = this.#entries.get(entry);
    if (pinned === undefined) return;
    pinned.pins -= 1;
    if (pinned.pins > 0) return;
    this.#entries.delete(entry);
    if (pinned.withheld > 0) this.#release(entry, pinned.withheld);
  }

  /** Takes over the release of bodies if their entry is pinned, and returns whether it did. */
  withhold(entry: number, count: number): boolean {
    const pinned = this.#entries.get(entry);
    if (pinned !== undefined) pinned.withheld += count;
    return pinned !== undefined;
  }

  /** Reports the bodies that storage must count as live although their messages are gone. */
  forEachWithheld(each: EachEntry): void {
    for (const [entry, { withheld }] of this.#entries) if (withheld > 0) each(entry, withheld);
  }
}
