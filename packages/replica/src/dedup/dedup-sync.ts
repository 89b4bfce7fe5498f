/**
 * Fetches missing deduplication records from peers. Older request ids and deduplication keys are archived in
 * generations, each of which covers one period of time. Checkpoints and snapshots do not contain these generations, so
 * a replica queries each peer once after startup and once after installing a snapshot. Only one chunk of a generation
 * is in flight at a time.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { DedupMessage, GenerationId, GenerationSummary } from "../wire/dedup-message.ts";
import { decodeDedupMessage } from "../wire/dedup-message.ts";

/** The retry interval, because a request or its response may be lost. */
const RETRY_MS = 1_000;
/** After this many retries without a response, the fetches from that peer are abandoned. */
const RETRIES_MAX = 5;

/** The collaborators of {@link DedupSync}. */
export interface DedupSyncDeps {
  /** Returns the nodes that host the group's other replicas. */
  others(): readonly NodeId[];
  sendDedup(to: NodeId, message: DedupMessage): void;
}

/** An archived generation that is being fetched. */
interface Fetch {
  readonly from: NodeId;
  readonly generation: GenerationSummary;
  readonly chunks: Uint8Array[];
  retries: number;
}

/** Fetches the archived generations that this replica lacks, and serves those that it has. */
export class DedupSync {
  readonly #machine: () => QueueMachine;
  readonly #deps: DedupSyncDeps;
  /** The peers that have sent their list of generations. */
  readonly #listed = new Set<NodeId>();
  #fetches: Fetch[] = [];
  #retryAtMs = 0;

  constructor(machine: () => QueueMachine, deps: DedupSyncDeps) {
    this.#machine = machine;
    this.#deps = deps;
  }

  /** Queries all peers again after a snapshot replaced the state, because a snapshot has no archived generations. */
  restart(): void {
    this.#listed.clear();
  }

  /** Once a second, retries the current fetch or queries the peers that have not sent their list. */
  tick(nowMs: MonotonicMs): void {
    if (nowMs < this.#retryAtMs) return;
    this.#retryAtMs = nowMs + RETRY_MS;
    const [fetch] = this.#fetches;
    if (fetch !== undefined) {
      fetch.retries += 1;
      if (fetch.retries > RETRIES_MAX) this.#abandon(fetch.from);
      this.#requestChunk();
      return;
    }
    for (const peer of this.#deps.others()) {
      if (this.#listed.has(peer)) continue;
      this.#deps.sendDedup(peer, { kind: "list" });
    }
  }

  /** Handles a peer's message, ignoring it if it is malformed. */
  onMessage(from: NodeId, bytes: Uint8Array): void {
    const message = decodeDedupMessage(bytes);
    switch (message?.kind) {
      case "list":
        this.#deps.sendDedup(from, { kind: "generations", generations: this.#localGenerations() });
        return;
      case "generations":
        this.#listed.add(from);
        this.#queueMissing(from, message.generations);
        return;
      case "want":
        this.#sendChunk(from, message);
        return;
      case "chunk":
        this.#receiveChunk(from, message);
        return;
      case undefined:
        return;
    }
  }

  #abandon(silent: NodeId): void {
    this.#fetches = this.#fetches.filter(({ from }) => from !== silent);
    this.#queryOthers(silent);
  }

  /** Queries the other peers again after `peer` failed to deliver, because they may have the same generations. */
  #queryOthers(peer: NodeId): void {
    this.#listed.clear();
    this.#listed.add(peer);
  }

  #localGenerations(): GenerationSummary[] {
    return Array.from(this.#machine().archivedGenerations(), ({ chunks, ...generation }) => ({
      ...generation,
      chunks: chunks.length,
    }));
  }

  #queueMissing(from: NodeId, generations: readonly GenerationSummary[]): void {
    const known = [
      ...this.#localGenerations(),
      ...this.#fetches.map(({ generation }) => generation),
    ];
    const names = new Set(known.map(keyOf));
    const missing = generations.filter(
      (generation) => generation.chunks > 0 && !names.has(keyOf(generation)),
    );
    const isIdle = this.#fetches.length === 0;
    for (const generation of missing)
      this.#fetches.push({ from, generation, chunks: [], retries: 0 });
    if (isIdle) this.#requestChunk();
  }

  #requestChunk(): void {
    const [fetch] = this.#fetches;
    if (fetch === undefined) return;
    const { generation, from, chunks } = fetch;
    this.#deps.sendDedup(from, { kind: "want", generation, chunk: chunks.length });
  }

  #sendChunk(to: NodeId, { generation, chunk }: Extract<DedupMessage, { kind: "want" }>): void {
    let records = new Uint8Array(0);
    for (const known of this.#machine().archivedGenerations()) {
      if (keyOf(known) === keyOf(generation))
        records = new Uint8Array(known.chunks[chunk] ?? records);
    }
    this.#deps.sendDedup(to, { kind: "chunk", generation, chunk, records });
  }

  #receiveChunk(
    from: NodeId,
    { generation, chunk, records }: Extract<DedupMessage, { kind: "chunk" }>,
  ): void {
    const [fetch] = this.#fetches;
    const isExpected =
      fetch?.from === from &&
      keyOf(fetch.generation) === keyOf(generation) &&
      fetch.chunks.length === chunk;
    if (!isExpected) return;
    fetch.retries = 0;
    // Copy the records, because the frame's buffer is reused.
    fetch.chunks.push(records.slice());
    const isGone = records.length === 0;
    if (isGone || fetch.chunks.length === fetch.generation.chunks) {
      this.#fetches.shift();
      if (isGone) this.#queryOthers(from);
      else this.#machine().restoreGeneration({ ...fetch.generation, chunks: fetch.chunks });
    }
    this.#requestChunk();
  }
}

function keyOf({ of, startedAt }: GenerationId): string {
  return `${of}-${startedAt}`;
}
