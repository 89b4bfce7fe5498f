/**
 * Fills the gaps in what this replica knows of earlier requests from the others: once each of them after a start, and
 * after a snapshot took the place of the state. One chunk at a time is under way.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { AgeMessage, AgeName, AgeOutline } from "./wire/age-message.ts";
import { decodeAgeMessage } from "./wire/age-message.ts";
import { REQUEST_AGES } from "./wire/features.ts";

/** A question or its answer may be lost. */
const ASK_AGAIN_MS = 1_000;
/** Who answers so often that an age is gone, or not at all, is left alone. */
const TRIES_MAX = 5;

export interface AgeExchangeOutside {
  /** The nodes with the group's other replicas. */
  others(): readonly NodeId[];
  /** Whether a peer's program reads what goes by this name in `wire/features.ts`. */
  understands(peer: NodeId, feature: string): boolean;
  sendAges(to: NodeId, message: AgeMessage): void;
}

/** An age that is being fetched. */
interface Fetch {
  readonly from: NodeId;
  readonly age: AgeOutline;
  readonly chunks: Uint8Array[];
  tries: number;
}

export class AgeExchange {
  readonly #machine: () => QueueMachine;
  readonly #outside: AgeExchangeOutside;
  /** Who has told what it knows. */
  readonly #heard = new Set<NodeId>();
  #fetches: Fetch[] = [];
  #againAtMs = 0;

  constructor(machine: () => QueueMachine, outside: AgeExchangeOutside) {
    this.#machine = machine;
    this.#outside = outside;
  }

  /** The state was replaced by another one's, which does not say what came before it. */
  beginAnew(): void {
    this.#heard.clear();
  }

  tick(nowMs: MonotonicMs): void {
    if (nowMs < this.#againAtMs) return;
    this.#againAtMs = nowMs + ASK_AGAIN_MS;
    const [fetch] = this.#fetches;
    if (fetch !== undefined) {
      fetch.tries += 1;
      if (fetch.tries > TRIES_MAX) this.#leave(fetch.from);
      this.#want();
      return;
    }
    for (const peer of this.#outside.others()) {
      if (this.#heard.has(peer) || !this.#outside.understands(peer, REQUEST_AGES)) continue;
      this.#outside.sendAges(peer, { kind: "which" });
    }
  }

  onMessage(from: NodeId, bytes: Uint8Array): void {
    const message = decodeAgeMessage(bytes);
    switch (message?.kind) {
      case "which":
        this.#outside.sendAges(from, { kind: "ages", ages: this.#known() });
        return;
      case "ages":
        this.#heard.add(from);
        this.#choose(from, message.ages);
        return;
      case "want":
        this.#give(from, message);
        return;
      case "chunk":
        this.#take(from, message);
        return;
      case undefined:
        return;
    }
  }

  #leave(silent: NodeId): void {
    this.#fetches = this.#fetches.filter(({ from }) => from !== silent);
    this.#askOthers(silent);
  }

  /** What `peer` told, and does not give, was not asked of the others, who may know it as well: they tell again. */
  #askOthers(peer: NodeId): void {
    this.#heard.clear();
    this.#heard.add(peer);
  }

  #known(): AgeOutline[] {
    return Array.from(this.#machine().archivedGenerations(), ({ chunks, ...age }) => ({
      ...age,
      chunks: chunks.length,
    }));
  }

  #choose(from: NodeId, ages: readonly AgeOutline[]): void {
    const known = [...this.#known(), ...this.#fetches.map(({ age }) => age)];
    const names = new Set(known.map(nameOf));
    const missing = ages.filter((age) => age.chunks > 0 && !names.has(nameOf(age)));
    const isIdle = this.#fetches.length === 0;
    for (const age of missing) this.#fetches.push({ from, age, chunks: [], tries: 0 });
    if (isIdle) this.#want();
  }

  #want(): void {
    const [fetch] = this.#fetches;
    if (fetch === undefined) return;
    const { age, from, chunks } = fetch;
    this.#outside.sendAges(from, { kind: "want", age, chunk: chunks.length });
  }

  #give(to: NodeId, { age, chunk }: Extract<AgeMessage, { kind: "want" }>): void {
    let records = new Uint8Array(0);
    for (const known of this.#machine().archivedGenerations()) {
      if (nameOf(known) === nameOf(age)) records = new Uint8Array(known.chunks[chunk] ?? records);
    }
    this.#outside.sendAges(to, { kind: "chunk", age, chunk, records });
  }

  #take(from: NodeId, { age, chunk, records }: Extract<AgeMessage, { kind: "chunk" }>): void {
    const [fetch] = this.#fetches;
    const isAsked =
      fetch?.from === from && nameOf(fetch.age) === nameOf(age) && fetch.chunks.length === chunk;
    if (!isAsked) return;
    fetch.tries = 0;
    // A frame's memory is used again.
    fetch.chunks.push(records.slice());
    const isGone = records.length === 0;
    if (isGone || fetch.chunks.length === fetch.age.chunks) {
      this.#fetches.shift();
      if (isGone) this.#askOthers(from);
      else this.#machine().restoreGeneration({ ...fetch.age, chunks: fetch.chunks });
    }
    this.#want();
  }
}

function nameOf({ of, startedAt }: AgeName): string {
  return `${of}-${startedAt}`;
}
