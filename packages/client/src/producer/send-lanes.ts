/**
 * Assigns the sends of one queue to batches and partitions, so that an unavailable partition delays only the sends that
 * need it. A queue without partitions or children has one batcher and nothing else.
 *
 * - Any partition can store the batch of a standard queue. Each batch goes to the partition with the fewest batches in
 *   flight, so a partition that does not respond gets few of them.
 * - A FIFO message group belongs to one partition, so each partition has a batcher of its own: a lane. A lane sends one
 *   batch at a time, and the lanes for a new number of partitions wait for the earlier ones. No send therefore
 *   overtakes another of its message group by taking a different path.
 * - A child also needs the Raft group of its parent. In a standard queue, the children of each parent queue therefore
 *   have a lane of their own, so that other sends neither fail with them nor wait behind them.
 */
import { createHash } from "node:crypto";
import { CLIENT_CAPS } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import { Batcher, type BatcherConfig, type StartBatch } from "../async/batcher.ts";

/** One partition among those that take new messages. */
export interface PartitionChoice {
  readonly index: number;
  readonly count: number;
}

/** The collaborators of `SendLanes`. */
export interface SendLanesDeps<E> {
  readonly timers: Timers;
  readonly config: BatcherConfig;
  readonly isFifo: boolean;
  /** Returns the queue's number of partitions, as far as the client knows. */
  partitionCount(): number;
  /** Sends a batch. `partition` is set if all its messages belong to that partition. */
  start(entries: E[], done: () => void, partition: PartitionChoice | undefined): void;
}

/** The batchers of one queue's sender. */
export class SendLanes<E> {
  readonly #deps: SendLanesDeps<E>;
  #lanes: readonly Batcher<E>[];
  /** The lanes for earlier numbers of partitions that still have entries. */
  readonly #retired = new Set<Batcher<E>>();
  /** The lanes of children by the queue of their parents, for as long as they have entries. */
  readonly #childLanes = new Map<string, Batcher<E>>();
  readonly #routes = new Map<string, number>();
  /** The number of calls in flight by partition index. */
  readonly #inFlight = new Map<number, number>();
  #turn = 0;

  constructor(deps: SendLanesDeps<E>) {
    this.#deps = deps;
    const { timers, config, start } = deps;
    const startAnywhere: StartBatch<E> = (entries, done) => start(entries, done, undefined);
    this.#lanes = [new Batcher(timers, config, startAnywhere, this.#maxInFlight)];
  }

  readonly #maxInFlight = (): number => {
    const { config, isFifo, partitionCount } = this.#deps;
    const count = partitionCount();
    // Even if all partitions but one hold a batch without responding, that one can have the configured number.
    return isFifo && count > 1 ? 1 : config.maxInFlight + count - 1;
  };

  get #allLanes(): Batcher<E>[] {
    return [...this.#retired, ...this.#lanes, ...this.#childLanes.values()];
  }

  /** The entries that have not been sent yet. */
  get waiting(): readonly E[] {
    return this.#allLanes.flatMap(({ waiting }) => waiting);
  }

  /** Adds an entry of the given size. Returns false, and adds nothing, if too many bytes are waiting in its lane. */
  add(entry: E, bytes: number, groupId: string | undefined, parentQueue?: string): boolean {
    if (parentQueue !== undefined && !this.#deps.isFifo)
      return (this.#childLanes.get(parentQueue) ?? this.#addChildLane(parentQueue)).add(
        entry,
        bytes,
      );
    const count = this.#deps.isFifo ? this.#deps.partitionCount() : 1;
    if (count !== this.#lanes.length) this.#replaceLanes(count);
    const index = count === 1 ? 0 : this.#routeOf(groupId ?? "") % count;
    return this.#lanes[index]?.add(entry, bytes) === true;
  }

  /** Flushes, and resolves when no entry is waiting or in flight. */
  async idle(): Promise<void> {
    await Promise.all(this.#allLanes.map((lane) => lane.idle()));
  }

  /** Makes a call to the partition with the fewest calls in flight. Partitions with equal numbers take turns. */
  onLeastBusy<T>(count: number, call: (partition: PartitionChoice) => Promise<T>): Promise<T> {
    const loadOf = (index: number): number => this.#inFlight.get(index) ?? 0;
    let index = this.#turn % count;
    for (let step = 1; step < count && loadOf(index) > 0; step++) {
      const other = (this.#turn + step) % count;
      if (loadOf(other) < loadOf(index)) index = other;
    }
    this.#turn = index + 1;
    this.#inFlight.set(index, loadOf(index) + 1);
    return call({ index, count }).finally(() => this.#inFlight.set(index, loadOf(index) - 1));
  }

  #addChildLane(parentQueue: string): Batcher<E> {
    const { timers, config, start } = this.#deps;
    let inFlight = 0;
    const startChildren: StartBatch<E> = (entries, done) => {
      inFlight += 1;
      const end = (): void => {
        inFlight -= 1;
        if (inFlight === 0 && lane.waiting.length === 0) this.#childLanes.delete(parentQueue);
        done();
      };
      start(entries, end, undefined);
    };
    const lane = new Batcher(timers, config, startChildren, this.#maxInFlight);
    this.#childLanes.set(parentQueue, lane);
    return lane;
  }

  #replaceLanes(count: number): void {
    const { timers, config, start } = this.#deps;
    const earlier = this.#lanes;
    for (const lane of earlier) this.#retired.add(lane);
    const drained = this.idle().then(() => {
      for (const lane of earlier) this.#retired.delete(lane);
    });
    this.#lanes = Array.from({ length: count }, (_, index) => {
      return new Batcher<E>(timers, { ...config, maxInFlight: 1 }, (entries, done) => {
        void drained.then(() => start(entries, done, { index, count }));
      });
    });
  }

  /** Returns the hash by which the server selects a message group's partition. */
  #routeOf(groupId: string): number {
    let route = this.#routes.get(groupId);
    if (route === undefined) {
      if (CLIENT_CAPS.groupRoutes(this.#routes.size)) this.#routes.clear();
      route = createHash("sha256").update(groupId).digest().readUInt32LE(0);
      this.#routes.set(groupId, route);
    }
    return route;
  }
}
