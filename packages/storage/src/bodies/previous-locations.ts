/**
 * Remembers where Raft log entries were stored before compaction moved them, because a snapshot may still need the old
 * copy.
 *
 * Compaction copies an entry without the message bodies that the state machine has released. A body that was released
 * after the latest checkpoint started is still part of that checkpoint, so a snapshot of the checkpoint must read the
 * body from the old location. Temporary copies that repair writes for corrupt log entries are recorded here too. The
 * locations stay readable until the next checkpoint manifest is durable.
 */
/** Previous entry locations, tracked separately for the latest and the running checkpoint. */
export class PreviousLocations<Location> {
  /** Locations recorded since the latest durable checkpoint started, and since the running checkpoint started. */
  #sinceLatest = new Map<number, Location>();
  #sinceRunning = new Map<number, Location>();

  /**
   * Records that the entry was moved from `location` and left some bodies behind. If a location is already recorded for
   * the entry, that earlier location is kept.
   */
  note(index: number, location: Location): void {
    for (const locations of [this.#sinceLatest, this.#sinceRunning])
      if (!locations.has(index)) locations.set(index, location);
  }

  has(index: number): boolean {
    return this.#sinceLatest.has(index);
  }

  /** Discards the entry's previous location, whose data is no longer usable. */
  forget(index: number): void {
    this.#sinceLatest.delete(index);
    this.#sinceRunning.delete(index);
  }

  /** Called when a new manifest is started. */
  begin(): void {
    this.#sinceRunning = new Map();
  }

  /** Called when the manifest that `begin` announced is durable. */
  published(): void {
    this.#sinceLatest = this.#sinceRunning;
    this.#sinceRunning = new Map();
  }

  /** Returns the locations that the latest checkpoint needs, by entry index. */
  all(): ReadonlyMap<number, Location> {
    return new Map(this.#sinceLatest);
  }
}
