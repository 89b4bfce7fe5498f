/**
 * Orders the delayed messages of all queues by (due time, queue, sequence). Users can make any number of messages due
 * at the same time, so the order is maintained on insertion, and nothing has to be sorted when that time comes.
 *
 * The delayed messages of a page form a sorted, doubly linked list, whose links are slot numbers in the page's lease
 * plane. A heap orders the pages by their first message. No operation does more than walk one page and update the heap.
 */

import { must } from "@kqueuey/base";
import { LEASE_WORDS, NEXT_WORD, PREVIOUS_WORD } from "../pages/lease-plane.ts";
import type { Page } from "../pages/page.ts";
import { PAGE_SLOTS_MAX } from "../pages/page-layout.ts";
import { NO_REFERENCE, referenceTo } from "../pages/page-pool.ts";
import { NOT_SET, type Timer, TimerHeap } from "../timers/timer-heap.ts";

const NO_SLOT = PAGE_SLOTS_MAX;
/** An estimate of the memory of a `DelayList` and of its entries in the map and the heap. */
const LIST_BYTES = 150;

/** The delayed messages of one page. It does not refer to the page, because it outlives it. */
interface DelayList extends Timer {
  /** The reference to slot 0 of the page. */
  readonly reference: number;
  queueId: number;
  firstSequence: number;
  count: number;
  head: number;
  /** The slot at which an insertion starts its search. Consecutive insertions are usually neighbours. */
  cursor: number;
}

/** The delayed messages of a machine, in the order in which they become ready. */
export class DelayIndex {
  /** The lists by page index. An empty list is reused by the next page with that index. */
  readonly #lists = new Map<number, DelayList>();
  readonly #heap = new TimerHeap<DelayList>({ dueAt: 0 }, (a, b) =>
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

  /** Inserts a message whose due time is already set. Its page must have a lease plane. */
  insert(page: Page, slot: number): void {
    const list = this.#lists.get(page.index) ?? this.#addList(page);
    list.queueId = page.queue.id;
    list.firstSequence = page.firstSequence;
    const dueAt = page.visibleAt(slot);
    let previous = list.cursor;
    while (previous !== NO_SLOT && !isBefore(page, previous, dueAt, slot))
      previous = linkOf(page, previous, PREVIOUS_WORD);
    let next = previous === NO_SLOT ? list.head : linkOf(page, previous, NEXT_WORD);
    while (next !== NO_SLOT && isBefore(page, next, dueAt, slot)) {
      previous = next;
      next = linkOf(page, next, NEXT_WORD);
    }
    this.#join(list, page, previous, slot);
    this.#join(list, page, slot, next);
    list.cursor = slot;
    list.count += 1;
    this.#size += 1;
  }

  /** Removes a message that is in the index. */
  remove(page: Page, slot: number): void {
    const list = must(this.#lists.get(page.index), "a list for the page of a delayed message");
    const previous = linkOf(page, slot, PREVIOUS_WORD);
    this.#join(list, page, previous, linkOf(page, slot, NEXT_WORD));
    if (list.cursor === slot) list.cursor = previous;
    list.count -= 1;
    this.#size -= 1;
  }

  /** Removes all messages of a purged page, without visiting them. */
  removePage(page: Page): void {
    const list = this.#lists.get(page.index);
    if (list === undefined) return;
    this.#lists.delete(page.index);
    this.#heap.remove(list);
    this.#size -= list.count;
  }

  #addList(page: Page): DelayList {
    const list = {
      dueAt: 0,
      position: NOT_SET,
      reference: referenceTo(page, 0),
      queueId: 0,
      firstSequence: 0,
      count: 0,
      head: NO_SLOT,
      cursor: NO_SLOT,
    };
    this.#lists.set(page.index, list);
    return list;
  }

  /** Makes two slots neighbours, and updates the heap if that changes the head of the list. */
  #join(list: DelayList, page: Page, previous: number, next: number): void {
    const lease = must(page.lease, "a lease plane for a delayed message");
    if (next !== NO_SLOT) lease[page.row(next) * LEASE_WORDS + PREVIOUS_WORD] = previous;
    if (previous !== NO_SLOT) {
      lease[page.row(previous) * LEASE_WORDS + NEXT_WORD] = next;
      return;
    }
    list.head = next;
    if (next === NO_SLOT) this.#heap.remove(list);
    else if (list.position === NOT_SET || list.dueAt !== page.visibleAt(next))
      this.#heap.set(list, page.visibleAt(next));
  }
}

/** Whether the message in `listed` precedes the message in `slot`, which is due at `dueAt`. */
function isBefore(page: Page, listed: number, dueAt: number, slot: number): boolean {
  const listedAt = page.visibleAt(listed);
  return listedAt === dueAt ? listed < slot : listedAt < dueAt;
}

function linkOf(page: Page, slot: number, word: number): number {
  return page.lease?.[page.row(slot) * LEASE_WORDS + word] ?? NO_SLOT;
}
