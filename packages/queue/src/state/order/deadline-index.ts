/**
 * Orders the leased and delayed messages of all queues by (deadline, queue, sequence). Any number of messages can be
 * due at the same time, so the order is maintained on insertion, and nothing has to be sorted when that time comes.
 *
 * These messages of a page form a sorted, doubly linked list, whose links are positions in the page's lease plane.
 * A heap orders the pages by their first message. No operation does more than walk one page and update the heap.
 */

import { must } from "@kqueuey/base";
import { LEASE_WORDS, NEXT_WORD, PREVIOUS_WORD } from "../pages/lease-plane.ts";
import type { Page } from "../pages/page.ts";
import { PAGE_POSITIONS_MAX } from "../pages/page-layout.ts";
import { NO_REFERENCE, referenceTo } from "../pages/page-pool.ts";
import { NOT_SET, type Timer, TimerHeap } from "../timers/timer-heap.ts";

const NO_POSITION = PAGE_POSITIONS_MAX;
/** An estimate of the memory of a `DeadlineList` and of its entries in the map and the heap. */
const LIST_BYTES = 150;

/** The leased and delayed messages of one page. It does not refer to the page, because it outlives it. */
interface DeadlineList extends Timer {
  /** The reference to position 0 of the page. */
  readonly reference: number;
  queueId: number;
  firstSequence: number;
  count: number;
  head: number;
  /** The position at which an insertion starts its search. Consecutive insertions are usually neighbours. */
  cursor: number;
}

/** The leased and delayed messages of a machine, in the order in which they are due. */
export class DeadlineIndex {
  /** The lists by page index. An empty list is reused by the next page with that index. */
  readonly #lists = new Map<number, DeadlineList>();
  readonly #heap = new TimerHeap<DeadlineList>({ dueAt: 0 }, (a, b) =>
    a.queueId === b.queueId ? a.firstSequence < b.firstSequence : a.queueId < b.queueId,
  );
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** The estimated size in bytes. The links are counted with the lease planes. */
  get bytes(): number {
    return this.#lists.size * LIST_BYTES;
  }

  /** The earliest due time, or infinity. */
  get dueAt(): number {
    return this.#heap.dueAt;
  }

  /** The reference to the first message, or `NO_REFERENCE`. */
  get first(): number {
    const list = this.#heap.first;
    return list === undefined ? NO_REFERENCE : list.reference + list.head;
  }

  /** Inserts a message whose due time is already set. It must have a lease row. */
  insert(page: Page, position: number): void {
    const list = this.#lists.get(page.index) ?? this.#addList(page);
    list.queueId = page.queue.id;
    list.firstSequence = page.firstSequence;
    const dueAt = page.visibleAt(position);
    let previous = list.cursor;
    while (previous !== NO_POSITION && !isBefore(page, previous, dueAt, position))
      previous = linkOf(page, previous, PREVIOUS_WORD);
    let next = previous === NO_POSITION ? list.head : linkOf(page, previous, NEXT_WORD);
    while (next !== NO_POSITION && isBefore(page, next, dueAt, position)) {
      previous = next;
      next = linkOf(page, next, NEXT_WORD);
    }
    this.#join(list, page, previous, position);
    this.#join(list, page, position, next);
    list.cursor = position;
    list.count += 1;
    this.#size += 1;
  }

  /** Removes a message that is in the index. */
  remove(page: Page, position: number): void {
    const list = this.#listOf(page);
    const previous = linkOf(page, position, PREVIOUS_WORD);
    this.#join(list, page, previous, linkOf(page, position, NEXT_WORD));
    if (list.cursor === position) list.cursor = previous;
    list.count -= 1;
    this.#size -= 1;
  }

  /**
   * Inserts the `count` positions after `first`, which was just inserted with their deadline. The page is dense and
   * not packed.
   */
  insertRange(page: Page, first: number, count: number): void {
    const list = this.#listOf(page);
    const lease = must(page.lease, "a lease plane for a deadline");
    const next = linkOf(page, first, NEXT_WORD);
    for (let position = first; position < first + count; position++) {
      lease[position * LEASE_WORDS + NEXT_WORD] = position + 1;
      lease[(position + 1) * LEASE_WORDS + PREVIOUS_WORD] = position;
    }
    this.#join(list, page, first + count, next);
    list.cursor = first + count;
    list.count += count;
    this.#size += count;
  }

  /** Removes the `count` positions after `first`, which must follow it in the page's list too. */
  removeRange(page: Page, first: number, count: number): void {
    const list = this.#listOf(page);
    this.#join(list, page, first, linkOf(page, first + count, NEXT_WORD));
    if (list.cursor > first && list.cursor <= first + count) list.cursor = first;
    list.count -= count;
    this.#size -= count;
  }

  /** Returns the number of leased and delayed messages in a page. */
  countIn(page: Page): number {
    return this.#lists.get(page.index)?.count ?? 0;
  }

  /** Removes all messages of a purged page, without visiting them. */
  removePage(page: Page): void {
    const list = this.#lists.get(page.index);
    if (list === undefined) return;
    this.#lists.delete(page.index);
    this.#heap.remove(list);
    this.#size -= list.count;
  }

  #listOf(page: Page): DeadlineList {
    return must(this.#lists.get(page.index), "a list for the page of a deadline");
  }

  #addList(page: Page): DeadlineList {
    const list = {
      dueAt: 0,
      position: NOT_SET,
      reference: referenceTo(page, 0),
      queueId: 0,
      firstSequence: 0,
      count: 0,
      head: NO_POSITION,
      cursor: NO_POSITION,
    };
    this.#lists.set(page.index, list);
    return list;
  }

  /** Makes two positions neighbours, and updates the heap if that changes the head of the list. */
  #join(list: DeadlineList, page: Page, previous: number, next: number): void {
    const lease = must(page.lease, "a lease plane for a deadline");
    if (next !== NO_POSITION) lease[page.leaseRow(next) * LEASE_WORDS + PREVIOUS_WORD] = previous;
    if (previous !== NO_POSITION) {
      lease[page.leaseRow(previous) * LEASE_WORDS + NEXT_WORD] = next;
      return;
    }
    list.head = next;
    if (next === NO_POSITION) this.#heap.remove(list);
    else if (list.position === NOT_SET || list.dueAt !== page.visibleAt(next))
      this.#heap.set(list, page.visibleAt(next));
  }
}

/** Whether the message at `listed` precedes the message at `position`, which is due at `dueAt`. */
function isBefore(page: Page, listed: number, dueAt: number, position: number): boolean {
  const listedAt = page.visibleAt(listed);
  return listedAt === dueAt ? listed < position : listedAt < dueAt;
}

function linkOf(page: Page, position: number, word: number): number {
  return page.lease?.[page.leaseRow(position) * LEASE_WORDS + word] ?? NO_POSITION;
}
