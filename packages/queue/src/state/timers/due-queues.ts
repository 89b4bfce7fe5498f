/**
 * Finds the queues that have work of one kind, in id order and without visiting the others. Each queue has
 * a lower bound of the time of its next work, and each block of consecutive ids has the least of these. The bounds
 * differ between replicas, so visiting a queue that has no work must change nothing.
 */
import type { DueBound } from "./timer-heap.ts";

const BLOCK_IDS = 32;
const NEVER = Number.POSITIVE_INFINITY;

interface Block {
  readonly firstId: number;
  readonly bounds: number[];
  dueAt: number;
}

/** The lower bounds of the queues of one Raft group. */
export class DueQueues {
  /** In ascending order. */
  #blocks: Block[] = [];
  #dueAt: number = NEVER;

  /** A lower bound for all queues. */
  get dueAt(): number {
    return this.#dueAt;
  }

  /** Returns a queue's bound, or infinity. */
  dueAtOf(id: number): number {
    const block = this.#blocks[this.#positionOf(id)];
    return block === undefined || block.firstId > id
      ? NEVER
      : (block.bounds[id - block.firstId] ?? NEVER);
  }

  /** Makes sure that a queue is visited no later than at `time`. */
  lower(id: number, time: number): void {
    if (time >= this.dueAtOf(id)) return;
    const position = this.#positionOf(id);
    let block = this.#blocks[position];
    if (block === undefined || block.firstId > id) {
      const bounds = new Array<number>(BLOCK_IDS).fill(NEVER);
      block = { firstId: id - (id % BLOCK_IDS), bounds, dueAt: NEVER };
      this.#blocks.splice(position, 0, block);
    }
    block.bounds[id - block.firstId] = time;
    block.dueAt = Math.min(block.dueAt, time);
    this.#dueAt = Math.min(this.#dueAt, time);
  }

  /** Removes the bound of a deleted queue. It must not be called during a visit. */
  forget(id: number): void {
    const position = this.#positionOf(id);
    const block = this.#blocks[position];
    if (block === undefined || block.firstId > id) return;
    block.bounds[id - block.firstId] = NEVER;
    block.dueAt = Math.min(...block.bounds);
    if (block.dueAt === NEVER) this.#blocks.splice(position, 1);
  }

  /**
   * Visits each queue that is due at `time`. `visit` returns the queue's new bound. It may lower any bound, and a queue
   * that thereby becomes due is still visited if it has a higher id.
   */
  visitDue(time: number, visit: (id: number) => number): void {
    if (this.#dueAt > time) return;
    for (let position = 0; position < this.#blocks.length; position++) {
      const block = this.#blocks[position];
      if (block === undefined || block.dueAt > time) continue;
      visitBlock(block, time, visit);
      position = this.#positionOf(block.firstId);
    }
    this.#blocks = this.#blocks.filter(({ dueAt }) => dueAt < NEVER);
    this.#dueAt = this.#blocks.reduce((least, { dueAt }) => Math.min(least, dueAt), NEVER);
  }

  /** Returns the position of the block that has an id, or at which that block belongs. */
  #positionOf(id: number): number {
    let low = 0;
    for (let high = this.#blocks.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((this.#blocks[middle]?.firstId ?? 0) + BLOCK_IDS <= id) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The bound of one queue, in the form in which its timer heaps lower it. */
export class QueueBound implements DueBound {
  readonly #queues: DueQueues;
  readonly #id: number;

  constructor(queues: DueQueues, id: number) {
    this.#queues = queues;
    this.#id = id;
  }

  get dueAt(): number {
    return this.#queues.dueAtOf(this.#id);
  }

  set dueAt(time: number) {
    this.#queues.lower(this.#id, time);
  }
}

function visitBlock(block: Block, time: number, visit: (id: number) => number): void {
  const { firstId, bounds } = block;
  for (let at = 0; at < BLOCK_IDS; at++) {
    if ((bounds[at] ?? NEVER) > time) continue;
    bounds[at] = NEVER;
    const next = visit(firstId + at);
    bounds[at] = Math.min(next, bounds[at] ?? NEVER);
  }
  block.dueAt = Math.min(...bounds);
}
