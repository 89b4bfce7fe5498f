/**
 * The auditor's model of the queue catalogue, which Raft group 0 keeps to map queue names to ids. A name passes through
 * the states reserved, active and deleting, and is then free again.
 */
import { must } from "@kqueuey/base";
import { managedNameOf } from "../workload/managed-queues.ts";
import type { TextsByName } from "./attribute-reader.ts";
import { type AuditedOutcome, done, rejected } from "./outcome.ts";

interface CatalogueEntry {
  readonly id: number;
  name: string;
  state: "reserved" | "active" | "deleting";
}

/** A change in whether a name is active, effective from `index`. */
export interface NameChange {
  readonly index: number;
  readonly isActive: boolean;
  readonly id: number;
}

/** Tracks the lifecycle of queue names. */
export class AuditedCatalogue {
  readonly #byName = new Map<string, CatalogueEntry>();
  readonly #byId = new Map<number, CatalogueEntry>();
  /** The string attributes that each update of a queue has set, by the queue's id. */
  readonly #texts = new Map<number, { readonly index: number; readonly texts: TextsByName }[]>();
  #nextId = 1;
  /** For each name, the indexes at which it started or stopped resolving to a usable queue, in ascending order. */
  readonly changes: Map<string, NameChange[]> = new Map();
  /** The name of each managed dead-letter queue that a command has tried to reserve, and that of its owner. */
  readonly managedNames: Map<string, string> = new Map();

  /** Returns the id of the new entry, or undefined if the name is taken. */
  reserve(name: string): number | undefined {
    if (this.#byName.has(name)) return undefined;
    const entry: CatalogueEntry = { id: this.#nextId, name, state: "reserved" };
    this.#nextId += 1;
    this.#byName.set(name, entry);
    this.#byId.set(entry.id, entry);
    return entry.id;
  }

  /** Returns the ids for a new generation of partitions. */
  takeIds(count: number): number[] {
    const first = this.#nextId;
    this.#nextId += count;
    return Array.from({ length: count }, (_, index) => first + index);
  }

  skipTo(nextId: number): void {
    this.#nextId = nextId;
  }

  isActive(id: number): boolean {
    return this.#byId.get(id)?.state === "active";
  }

  /** Returns the id of the queue that a name resolved to after the entry at `index`. */
  idAt(name: string, index: number): number | undefined {
    const change = this.changes.get(name)?.findLast((each) => each.index <= index);
    return change?.isActive === true ? change.id : undefined;
  }

  recordTexts(id: number, texts: TextsByName, index: number): void {
    if (texts.size > 0) this.#texts.set(id, [...(this.#texts.get(id) ?? []), { index, texts }]);
  }

  /** Returns the value that updates had given a string attribute of a queue after the entry at `index`. */
  textAt(id: number, name: string, index: number): string | undefined {
    const updates = this.#texts.get(id);
    return updates
      ?.findLast((each) => each.index <= index && each.texts.has(name))
      ?.texts.get(name);
  }

  stateOf(name: string): CatalogueEntry["state"] | undefined {
    return this.#byName.get(name)?.state;
  }

  /** Returns the id of the managed dead-letter queue of a queue, if it has one. */
  managedQueueOf(id: number): number | undefined {
    const owner = this.#byId.get(id);
    return owner && this.#byName.get(managedNameOf(owner.name))?.id;
  }

  /** Yields the ids of each active managed dead-letter queue and of its owner. */
  *managedQueues(): Iterable<readonly [managed: number, owner: number]> {
    for (const [name, ownerName] of this.managedNames) {
      const [managed, owner] = [this.#byName.get(name), this.#byName.get(ownerName)];
      if (managed !== undefined && managed.state !== "deleting" && owner !== undefined)
        yield [managed.id, owner.id];
    }
  }

  isTaken(name: string): boolean {
    return this.#byName.has(name);
  }

  /** Frees the name of a deleted topic, whose entry stays until it has drained, and returns that name. */
  releaseName(id: number): string {
    const entry = must(this.#byId.get(id), "the entry of the topic");
    const { name } = entry;
    this.#byName.delete(name);
    entry.name = `#${name}#${id}`;
    return name;
  }

  confirm(id: number, index: number): AuditedOutcome {
    const entry = this.#byId.get(id);
    if (entry === undefined) return rejected("queue-not-found");
    if (entry.state === "deleting") return rejected("wrong-state");
    const changed = entry.state === "reserved";
    entry.state = "active";
    if (changed) this.#recordChange(entry.name, { index, id, isActive: true });
    return done(changed);
  }

  markDeleting(id: number, index: number): AuditedOutcome {
    const entry = this.#byId.get(id);
    if (entry === undefined) return rejected("queue-not-found");
    const changed = entry.state !== "deleting";
    if (entry.state === "active") this.#recordChange(entry.name, { index, id, isActive: false });
    entry.state = "deleting";
    return done(changed);
  }

  forget(id: number): AuditedOutcome {
    const entry = this.#byId.get(id);
    if (entry === undefined) return done(false);
    if (entry.state !== "deleting") return rejected("wrong-state");
    this.#byId.delete(id);
    this.#byName.delete(entry.name);
    return done(true);
  }

  #recordChange(name: string, change: NameChange): void {
    const changes = this.changes.get(name);
    if (changes === undefined) this.changes.set(name, [change]);
    else changes.push(change);
  }
}
