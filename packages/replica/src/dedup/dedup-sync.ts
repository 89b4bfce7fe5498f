/**
 * Fetches missing deduplication records from peers. Older request ids and deduplication keys are archived in periods of
 * time. Checkpoints and snapshots do not contain these periods, so a replica queries each peer once after startup and
 * once after installing a snapshot. Only one chunk of a period is in flight at a time.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { DedupMessage, PeriodId, PeriodSummary } from "../wire/dedup-message.ts";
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

/** An archived period that is being fetched. */
interface Fetch {
  readonly from: NodeId;
  readonly period: PeriodSummary;
  readonly chunks: Uint8Array[];
  retries: number;
}

/** Fetches the archived periods that this replica lacks, and serves those that it has. */
export class DedupSync {
  readonly #machine: () => QueueMachine;
  readonly #deps: DedupSyncDeps;
  /** The peers that have sent their list of periods. */
  readonly #listed = new Set<NodeId>();
  #fetches: Fetch[] = [];
  #retryAtMs = 0;

  constructor(machine: () => QueueMachine, deps: DedupSyncDeps) {
    this.#machine = machine;
    this.#deps = deps;
  }

  /** Queries all peers again after a snapshot replaced the state, because a snapshot has no archived periods. */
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
        this.#deps.sendDedup(from, { kind: "periods", periods: this.#localPeriods() });
        return;
      case "periods":
        this.#listed.add(from);
        this.#queueMissing(from, message.periods);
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

  /** Queries the other peers again after `peer` failed to deliver, because they may have the same periods. */
  #queryOthers(peer: NodeId): void {
    this.#listed.clear();
    this.#listed.add(peer);
  }

  #localPeriods(): PeriodSummary[] {
    return Array.from(this.#machine().archivedPeriods(), ({ chunks, ...period }) => ({
      ...period,
      chunks: chunks.length,
    }));
  }

  #queueMissing(from: NodeId, periods: readonly PeriodSummary[]): void {
    const known = [...this.#localPeriods(), ...this.#fetches.map(({ period }) => period)];
    const names = new Set(known.map(keyOf));
    const missing = periods.filter((period) => period.chunks > 0 && !names.has(keyOf(period)));
    const isIdle = this.#fetches.length === 0;
    for (const period of missing) this.#fetches.push({ from, period, chunks: [], retries: 0 });
    if (isIdle) this.#requestChunk();
  }

  #requestChunk(): void {
    const [fetch] = this.#fetches;
    if (fetch === undefined) return;
    const { period, from, chunks } = fetch;
    this.#deps.sendDedup(from, { kind: "want", period, chunk: chunks.length });
  }

  #sendChunk(to: NodeId, { period, chunk }: Extract<DedupMessage, { kind: "want" }>): void {
    let records = new Uint8Array(0);
    for (const known of this.#machine().archivedPeriods()) {
      if (keyOf(known) === keyOf(period)) records = new Uint8Array(known.chunks[chunk] ?? records);
    }
    this.#deps.sendDedup(to, { kind: "chunk", period, chunk, records });
  }

  #receiveChunk(
    from: NodeId,
    { period, chunk, records }: Extract<DedupMessage, { kind: "chunk" }>,
  ): void {
    const [fetch] = this.#fetches;
    const isExpected =
      fetch?.from === from &&
      keyOf(fetch.period) === keyOf(period) &&
      fetch.chunks.length === chunk;
    if (!isExpected) return;
    fetch.retries = 0;
    // Copy the records, because the frame's buffer is reused.
    fetch.chunks.push(records.slice());
    const isGone = records.length === 0;
    if (isGone || fetch.chunks.length === fetch.period.chunks) {
      this.#fetches.shift();
      if (isGone) this.#queryOthers(from);
      else this.#machine().restorePeriod({ ...fetch.period, chunks: fetch.chunks });
    }
    this.#requestChunk();
  }
}

function keyOf({ of, startedAt }: PeriodId): string {
  return `${of}-${startedAt}`;
}
