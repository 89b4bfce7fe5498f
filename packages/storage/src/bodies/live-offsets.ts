/**
 * Tells compaction which bodies of an entry are live. Only the state machine knows their offsets, and it scans its
 * whole index to find them, which takes milliseconds with a large backlog. One scan therefore also covers the entries
 * that will be copied next.
 *
 * A released body never becomes live again, so the result of an earlier scan cannot omit a live body. The scan is
 * repeated for an entry whose live count has changed, so that released bodies are not copied.
 */
import { logIndex, must } from "@kqueuey/base";
import type { LiveBodies } from "../api/store-types.ts";
import type { BodyEntry, EntryMap } from "./entry-map.ts";

/** Maximum number of live bodies that a scan collects in advance. */
const AHEAD_BODIES_MAX = 8_192;

interface ScannedEntry {
  /** The entry's live count at the time of the scan. */
  readonly live: number;
  readonly offsets: number[];
}

/** Caches the latest scan of one compaction. */
export class LiveOffsets {
  readonly #map: EntryMap;
  readonly #machine: LiveBodies;
  readonly #scanned = new Map<number, ScannedEntry>();

  constructor(map: EntryMap, machine: LiveBodies) {
    this.#map = map;
    this.#machine = machine;
  }

  /** Returns the live offsets of each entry of `run` that has any. They are unordered, and may repeat. */
  find(run: readonly BodyEntry[], following: readonly BodyEntry[]): Map<number, number[]> {
    const indexes = run.map(({ index }) => index).filter((index) => this.#liveCount(index) > 0);
    if (indexes.some((index) => this.#scanned.get(index)?.live !== this.#liveCount(index))) {
      this.#scan([...indexes, ...this.#selectAhead(following)]);
    }
    return new Map(
      indexes.map((index) => [index, must(this.#scanned.get(index), "a scanned entry").offsets]),
    );
  }

  #selectAhead(following: readonly BodyEntry[]): number[] {
    const indexes: number[] = [];
    let bodies = 0;
    for (const { index } of following) {
      bodies += this.#liveCount(index);
      if (bodies > AHEAD_BODIES_MAX) break;
      indexes.push(index);
    }
    return indexes;
  }

  #scan(indexes: readonly number[]): void {
    const scanned = this.#scanned;
    scanned.clear();
    for (const index of indexes) scanned.set(index, { live: this.#liveCount(index), offsets: [] });
    const range = { from: logIndex(Math.min(...indexes)), upTo: logIndex(Math.max(...indexes)) };
    this.#machine.visitLiveBodies(range, (entry, offset) => {
      scanned.get(entry)?.offsets.push(offset);
    });
  }

  #liveCount(index: number): number {
    return this.#map.counts(index).live;
  }
}
