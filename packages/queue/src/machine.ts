/**
 * The public class of the queue state machine: it applies log entries, and writes and loads checkpoints. Its queries
 * are in views/machine-queries.ts.
 *
 * Applying an entry does not fail because of its commands: a command that cannot be executed is rejected, with the same
 * outcome on every replica. Only an entry of an unknown version stops the machine.
 */

import type { GroupId, LogIndex } from "@kqueuey/base";
import { assert, StateHasher } from "@kqueuey/base";
import { Call } from "./apply/call.ts";
import { endAllLeases } from "./apply/cluster/after-restore.ts";
import { applyEntry } from "./apply/entries/apply-entry.ts";
import { sweepPurgedPages } from "./apply/entries/housekeeping.ts";
import type { StoredLayout } from "./format/commands/command.ts";
import type { OutcomeSink } from "./format/commands/outcome.ts";
import type { QueueId } from "./format/ids.ts";
import { Core, type MachineTuning } from "./state/core.ts";
import type { ArchivedPeriod } from "./state/dedup/archived-period.ts";
import type { CheckpointPart } from "./state/units/units.ts";
import { CheckpointLoader } from "./views/checkpoints/checkpoint-loader.ts";
import { HeaderUnit } from "./views/checkpoints/header-unit.ts";
import { unitMemory } from "./views/checkpoints/unit-memory.ts";
import { MachineQueries } from "./views/machine-queries.ts";
import { MemoryMeter } from "./views/memory/memory-meter.ts";

/** The replicated state machine of one Raft group. */
export class QueueMachine extends MachineQueries {
  readonly meter: MemoryMeter;
  readonly #core: Core;
  readonly #call: Call = new Call();
  readonly #header: HeaderUnit;
  #loader: CheckpointLoader | undefined = undefined;

  constructor(options: { readonly group: GroupId } & MachineTuning) {
    const core = new Core(options.group, options);
    super(core);
    this.#core = core;
    this.meter = new MemoryMeter(core);
    this.#header = new HeaderUnit(this.#core);
  }

  /**
   * Applies the entry at `index`, which must be above `appliedIndex`, and returns the number of message operations as a
   * measure of the work done. `sink`, if given, receives the outcome of each command in order. The machine keeps no
   * reference to `data`. Use `skip` for entries that are not command batches.
   */
  apply(index: LogIndex, data: Uint8Array, sink: OutcomeSink | undefined): number {
    this.#call.enter(index, data, sink !== undefined);
    return applyEntry(this.#core, this.#call, sink);
  }

  /** Advances `appliedIndex` past an entry that holds no commands for this machine. */
  skip(index: LogIndex): void {
    assert(index > this.#core.appliedIndex, "entries must be applied in index order");
    this.#core.appliedIndex = index;
  }

  /**
   * Hashes the complete state. This encodes everything, so it is meant for tests. Pages are hashed as rows at every
   * level, so that the hash reveals anything that a checkpoint with runs has lost.
   */
  stateHash(): string {
    const core = this.#core;
    const hasher = new StateHasher();
    hasher.bytes(core.units.bytesOf(this.#header));
    for (const unit of core.allUnits()) {
      hasher.number(unit.key);
      hasher.bytes(core.units.bytesOf(unit));
    }
    return hasher.digest();
  }

  /**
   * Archives a few request records if they are due at cluster time `now`, and returns true if more are due. Each entry
   * does the same, but an idle cluster has few entries, and a period must be archived before the state drops it.
   */
  archiveIfDue(now: number): boolean {
    return this.#core.requests.archive.archiveIfDue(now);
  }

  /** Frees some archived records that have expired by cluster time `now`. Not replicated. */
  expireArchive(now: number): void {
    this.#core.requests.archive.expire(now);
  }

  /** Adds an archived period from disk or from a peer. Returns false if it is malformed. */
  restorePeriod(period: ArchivedPeriod): boolean {
    return this.#core.requests.archive.restore(period);
  }

  /**
   * Returns the queues that gained available messages or were deleted since the last call, to wake their long polls.
   */
  drainWoken(): QueueId[] {
    const woken = this.#core.woken;
    if (woken.length === 0) return [];
    this.#core.woken = [];
    for (const queue of woken) queue.woken = false;
    return woken.map((queue) => queue.id);
  }

  /** Reports the bodies that became referenced since the last call, and then further references to shared ones. */
  drainAddedBodies(each: (entry: LogIndex, count: number, areShared: boolean) => void): void {
    this.#core.addedBodies.drain((entry, count) => each(entry as LogIndex, count, false));
    this.#core.sharedBodies.drain((entry, count) => each(entry as LogIndex, count, true));
  }

  /** Reports the bodies that became unreferenced since the last call. An entry may be reported more than once. */
  drainReleasedBodies(each: (entry: LogIndex, count: number) => void): void {
    this.#core.releasedBodies.drain((entry, count) => {
      if (!this.#core.histories.pins.withhold(entry, count)) each(entry as LogIndex, count);
    });
  }

  /** Frees up to `pages` pages of purged messages, and returns whether more remain. Not replicated. */
  sweep(pages: number): boolean {
    return sweepPurgedPages(this.#core, pages);
  }

  /** Starts a checkpoint of the current state: either the units changed since the last successful one, or all units. */
  beginCheckpoint(mode: "changed" | "full"): void {
    const core = this.#core;
    core.units.begin(mode === "full" ? core.allUnits() : undefined, this.#header, core.rules);
  }

  /** True from `beginCheckpoint` until `endCheckpoint`. */
  get isCheckpointing(): boolean {
    return this.#core.units.running;
  }

  /** Returns about `bytesMax` bytes of the checkpoint's next units. Entries may be applied between calls. */
  nextCheckpointUnits(bytesMax: number): CheckpointPart {
    return this.#core.units.next(bytesMax);
  }

  /**
   * Ends the checkpoint. Pass true if the checkpoint is durable; otherwise all of its units are marked as changed
   * again.
   */
  endCheckpoint(ok: boolean): void {
    this.#core.units.end(ok);
  }

  /**
   * Marks the state as restored from a backup. The next entry then advances the fencing token, sequence and queue id
   * counters past all values that were issued before. Every replica must call it before applying anything else.
   */
  markRestored(backupId: string): void {
    this.#core.restoredFrom = backupId;
  }

  /** Forgets which shipments have arrived from other groups, so that the next one is stored whatever its number. */
  forgetDeliveries(): void {
    this.#core.transfers.incoming.clear();
  }

  /** After restoring a backup, replaces the layout with that of the new nodes. Every replica must do the same. */
  replaceLayout(layout: StoredLayout): void {
    this.#core.layout = layout;
  }

  /**
   * After restoring a backup, undoes all leases, so that the interrupted deliveries do not count as receives. Every
   * replica must call it before applying anything else.
   */
  endLeases(): void {
    endAllLeases(this.#core);
  }

  /**
   * Loads one checkpoint unit into a new machine; any order works. Returns an error message if the unit is malformed.
   */
  loadUnit(key: number, bytes: Uint8Array): string | undefined {
    assert(this.#core.appliedIndex === 0, "units can only be loaded into a new machine");
    this.#loader ??= new CheckpointLoader(this.#core);
    return this.#loader.unit(key, bytes);
  }

  /** Estimates the memory that `loadUnit` would add. */
  memoryOfUnit(key: number, bytes: Uint8Array): ReturnType<typeof unitMemory> {
    return unitMemory(key, bytes);
  }

  /** Completes loading. Returns an error message if the units are inconsistent; the machine must then be discarded. */
  finishLoad(): string | undefined {
    const loader = this.#loader ?? new CheckpointLoader(this.#core);
    this.#loader = undefined;
    return loader.finish();
  }
}
