/**
 * The fairness state of a standard queue, created when the queue first gets a message with a group. A tenant is a
 * message group that currently has messages in the queue. A tenant is noisy while it holds a large enough share of the
 * in-flight messages, and receives then serve it last. Whether a tenant is noisy is computed on demand and never
 * stored.
 *
 * There are three kinds of heap, none of them replicated: the ready messages of each tenant, the tenants ordered by
 * their first ready message, and the tenants ordered by their in-flight count. Messages without a group are in no heap;
 * they use the ready bitmaps of their pages, as in any other queue.
 */
import { Heap } from "@kqueuey/base";
import type { UnitDeps } from "../dedup/window-log.ts";
import { STATE, TREE_WORDS } from "../pages/page.ts";
import { NO_REFERENCE, type PagePool, slotOf } from "../pages/page-pool.ts";
import type { Unit } from "../snapshot/units.ts";
import { GROUP_WORDS, GroupTable } from "./group-table.ts";
import { type HeapNodes, insertNode, removeNode } from "./leftist-heap.ts";

/** The word that holds a tenant's first ready message. It and the following words extend those of `GroupTable`. */
export const TOP: number = GROUP_WORDS;
const READY: number = GROUP_WORDS + 1;
const IN_FLIGHT: number = GROUP_WORDS + 2;
/**
 * The tenant's heap nodes, in the ready heap and in the in-flight heap. Each has four words: left, right, parent, rank.
 */
const READY_NODE: number = GROUP_WORDS + 3;
const IN_FLIGHT_NODE: number = GROUP_WORDS + 7;
const TENANT_WORDS: number = GROUP_WORDS + 11;

/** The parts of the machine that `FairState` needs. */
export interface FairDeps extends UnitDeps {
  readonly pool: PagePool;
}

/** The tenants of a standard queue and the heaps that order them. */
export class FairState {
  readonly tenants: GroupTable;
  /** The heap nodes of each tenant's ready messages, ordered redelivered before fresh, then by sequence number. */
  readonly messages: HeapNodes;
  /** The heap of tenants that have ready messages, ordered by their first one. */
  readonly #readyTenants: HeapNodes;
  #readyTop = NO_REFERENCE;
  /** The heap of tenants that have in-flight messages, with the highest count on top. */
  readonly #busyTenants: HeapNodes;
  #busyTop = NO_REFERENCE;
  /** The tenants that the current receive skips. */
  #excluded: readonly number[] = [];

  constructor(deps: FairDeps, queueId: number) {
    const tenants = new GroupTable(deps, queueId, TENANT_WORDS);
    this.tenants = tenants;
    const messages = new MessageNodes(deps.pool);
    this.messages = messages;
    this.#readyTenants = tenantNodes(tenants, READY_NODE, (a, b) =>
      messages.isBefore(tenants.word(a, TOP), tenants.word(b, TOP)),
    );
    this.#busyTenants = tenantNodes(tenants, IN_FLIGHT_NODE, (a, b) => {
      return tenants.word(a, IN_FLIGHT) > tenants.word(b, IN_FLIGHT);
    });
  }

  get bytes(): number {
    return this.tenants.bytes;
  }

  units(): Iterable<Unit> {
    return this.tenants.units();
  }

  ready(tenant: number): number {
    return this.tenants.word(tenant, READY);
  }

  inFlight(tenant: number): number {
    return this.tenants.word(tenant, IN_FLIGHT);
  }

  /** Returns the tenant's first ready message, or `NO_REFERENCE`. */
  first(tenant: number): number {
    return this.tenants.word(tenant, TOP);
  }

  /** Returns the first ready message of all tenants that are not excluded. */
  firstOfAll(): number {
    return this.#readyTop === NO_REFERENCE ? NO_REFERENCE : this.first(this.#readyTop);
  }

  /** Excludes these tenants from `firstOfAll`, replacing the previous exclusion. */
  exclude(tenants: readonly number[]): void {
    for (const tenant of this.#excluded) this.#addReadyTenant(tenant);
    for (const tenant of tenants) this.#removeReadyTenant(tenant);
    this.#excluded = tenants;
  }

  /** Adds a message to the tenant's ready messages (`by` is 1) or removes it (-1). */
  changeReady(tenant: number, reference: number, by: 1 | -1): void {
    const { tenants, messages } = this;
    const before = this.first(tenant);
    const after = (by === 1 ? insertNode : removeNode)(messages, before, reference);
    tenants.setWord(tenant, READY, this.ready(tenant) + by);
    if (after === before) return;
    const isExcluded = this.#excluded.includes(tenant);
    if (!isExcluded) this.#removeReadyTenant(tenant);
    tenants.setWord(tenant, TOP, after);
    if (!isExcluded) this.#addReadyTenant(tenant);
  }

  #addReadyTenant(tenant: number): void {
    if (!this.tenants.has(tenant) || this.first(tenant) === NO_REFERENCE) return;
    this.#readyTop = insertNode(this.#readyTenants, this.#readyTop, tenant);
  }

  #removeReadyTenant(tenant: number): void {
    if (this.first(tenant) === NO_REFERENCE) return;
    this.#readyTop = removeNode(this.#readyTenants, this.#readyTop, tenant);
  }

  /** Increments or decrements the tenant's in-flight count. */
  changeInFlight(tenant: number, by: 1 | -1): void {
    const before = this.inFlight(tenant);
    if (before > 0) this.#busyTop = removeNode(this.#busyTenants, this.#busyTop, tenant);
    this.tenants.setWord(tenant, IN_FLIGHT, before + by);
    if (before + by > 0) this.#busyTop = insertNode(this.#busyTenants, this.#busyTop, tenant);
  }

  /**
   * Returns the tenants whose in-flight count satisfies `isEnough`, unordered. It visits only them and their heap
   * children.
   */
  busiest(isEnough: (inFlight: number) => boolean): number[] {
    const found: number[] = [];
    const open = [this.#busyTop];
    for (let tenant = open.pop(); tenant !== undefined; tenant = open.pop()) {
      if (tenant === NO_REFERENCE || !isEnough(this.inFlight(tenant))) continue;
      found.push(tenant);
      open.push(this.#busyTenants.left(tenant), this.#busyTenants.right(tenant));
    }
    return found;
  }

  /**
   * Yields ready messages in receive order, either of the `noisy` tenants or of all the others. Each message takes a
   * few steps, regardless of the size of the backlog.
   */
  *inOrder(noisy: ReadonlySet<number>, isOfNoisy: boolean): Generator<number, undefined> {
    const next = new Heap<Candidate>((a, b) => this.messages.isBefore(a.message, b.message));
    const open = (message: number, tenant: number): void => {
      if (message !== NO_REFERENCE) next.push({ message, tenant });
    };
    const openTenant = (tenant: number): void => {
      if (tenant !== NO_REFERENCE) open(this.first(tenant), tenant);
    };
    if (isOfNoisy) noisy.forEach(openTenant);
    else openTenant(this.#readyTop);
    for (let found = next.pop(); found !== undefined; found = next.pop()) {
      const { message, tenant } = found;
      if (!isOfNoisy && tenant !== NO_REFERENCE) {
        openTenant(this.#readyTenants.left(tenant));
        openTenant(this.#readyTenants.right(tenant));
        if (noisy.has(tenant)) continue;
      }
      yield message;
      open(this.messages.left(message), NO_REFERENCE);
      open(this.messages.right(message), NO_REFERENCE);
    }
    return undefined;
  }
}

/** A candidate for the next ready message. `tenant` is set if the message is that tenant's first. */
interface Candidate {
  readonly message: number;
  readonly tenant: number;
}

/**
 * Stores heap nodes in the message pages. The left child uses the word that FIFO queues use for list links, and the
 * other fields use the page's `tree` array.
 */
class MessageNodes implements HeapNodes {
  readonly #pool: PagePool;

  constructor(pool: PagePool) {
    this.#pool = pool;
  }

  left(node: number): number {
    return this.#pool.pageOf(node).next(slotOf(node));
  }

  setLeft(node: number, child: number): void {
    this.#pool.pageOf(node).setNext(slotOf(node), child);
  }

  right(node: number): number {
    return this.#word(node, 0);
  }

  setRight(node: number, child: number): void {
    this.#setWord(node, 0, child);
  }

  parent(node: number): number {
    return this.#word(node, 1);
  }

  setParent(node: number, parent: number): void {
    this.#setWord(node, 1, parent);
  }

  rank(node: number): number {
    return this.#word(node, 2);
  }

  setRank(node: number, rank: number): void {
    this.#setWord(node, 2, rank);
  }

  isBefore(a: number, b: number): boolean {
    const pageA = this.#pool.pageOf(a);
    const pageB = this.#pool.pageOf(b);
    const isRedeliveredA = pageA.state(slotOf(a)) === STATE.redelivered;
    const isRedeliveredB = pageB.state(slotOf(b)) === STATE.redelivered;
    if (isRedeliveredA !== isRedeliveredB) return isRedeliveredA;
    return pageA.firstSequence + slotOf(a) < pageB.firstSequence + slotOf(b);
  }

  #word(node: number, word: number): number {
    const page = this.#pool.pageOf(node);
    return page.tree?.[page.row(slotOf(node)) * TREE_WORDS + word] ?? NO_REFERENCE;
  }

  #setWord(node: number, word: number, value: number): void {
    const page = this.#pool.pageOf(node);
    page.tree ??= new Uint32Array(page.rowCount * TREE_WORDS);
    page.tree[page.row(slotOf(node)) * TREE_WORDS + word] = value;
  }
}

function tenantNodes(
  table: GroupTable,
  at: number,
  isBefore: (a: number, b: number) => boolean,
): HeapNodes {
  return {
    left: (node) => table.word(node, at),
    setLeft: (node, child) => table.setWord(node, at, child),
    right: (node) => table.word(node, at + 1),
    setRight: (node, child) => table.setWord(node, at + 1, child),
    parent: (node) => table.word(node, at + 2),
    setParent: (node, parent) => table.setWord(node, at + 2, parent),
    rank: (node) => table.word(node, at + 3),
    setRank: (node, rank) => table.setWord(node, at + 3, rank),
    isBefore,
  };
}
