/**
 * Fetches missing deduplication records from peers. Checkpoints and snapshots do not contain the archived generations
 * of request ids and deduplication keys, so a replica queries each peer once after startup and once after installing a
 * snapshot. Only one chunk is in flight at a time.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { AgeMessage, AgeName, AgeOutline } from "./wire/age-message.ts";
import { decodeAgeMessage } from "./wire/age-message.ts";
import { REQUEST_AGES } from "./wire/features.ts";

/** The retry interval, because a request or its response may be lost. */
const ASK_AGAIN_MS = 1_000;
/** After this many retries without a response, the fetches from that peer are abandoned. */
const TRIES_MAX = 5;

/** The collaborators of {@link DedupSync}. */
export interface AgeExchangeOutside {
  /** Returns the nodes that host the group's other replicas. */
  others(): readonly NodeId[];
  /** Returns true if the peer supports the named feature of `wire/features.ts`. */
  understands(peer: NodeId, feature: string): boolean;
  sendAges(to: NodeId, message: AgeMessage): void;
}

/** An archived generation that is being fetched. */
interface Fetch {
  readonly from: NodeId;
  readonly age: AgeOutline;
  readonly chunks: Uint8Array[];
  tries: number;
}

/** Fetches the archived generations that this replica lacks, and serves those that it has. */
export class AgeExchange {
  readonly #machine: () => QueueMachine;
  readonly #outside: AgeExchangeOutside;
  /** The peers that have sent their list of generations. */
  readonly #heard = new Set<NodeId>();
  #fetches: Fetch[] = [];
  #againAtMs = 0;

  constructor(machine: () => QueueMachine, outside: AgeExchangeOutside) {
    this.#machine = machine;
    this.#outside = outside;
  }

  /** Queries all peers again after a snapshot replaced the state, because a snapshot has no archived generations. */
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

  /** Queries the other peers again after `peer` failed to deliver, because they may have the same generations. */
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
    // Copy the records, because the frame's buffer is reused.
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
