/**
 * Loads a checkpoint of the queue state machine. A checkpoint consists of units, which are separately encoded parts of
 * the state (see state/units/units.ts).
 * For any input, loading ends either with a state that satisfies every invariant or with an error message.
 */

import { ByteReader } from "@kqueuey/base";
import { linkToLane } from "../../apply/outbox/outbox.ts";
import { updateBacklogMemory } from "../../apply/topics/backlog-limits.ts";
import { ID_END, type QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { decodeFifoUnit, FIFO_UNIT } from "../../state/dedup/window-log.ts";
import type { Located } from "../../state/message-location.ts";
import { FairState } from "../../state/order/fair-state.ts";
import { RUN_PAGE_UNIT_VERSION } from "../../state/pages/page-encoding.ts";
import type { PageRuns } from "../../state/pages/page-runs.ts";
import type { QueuePage } from "../../state/queue.ts";
import { decodeQueue, type QueueState } from "../../state/queue.ts";
import { omitSkippedNumbers } from "../../state/statistics/skipped-numbers.ts";
import { RECORD_UNIT_VERSION } from "../../state/units/record-table.ts";
import { sortedEntries } from "../../state/units/sorted-entries.ts";
import { UNIT_KIND } from "../../state/units/units.ts";
import { findViolation } from "../invariants/invariants.ts";
import { decodeHeader } from "./header-unit.ts";
import { loadRecordUnit, restoreJobTimers } from "./load-jobs.ts";
import { decodePage } from "./page-decoding.ts";
import { linkPage } from "./page-linking.ts";

/**
 * Restores the state machine's data (`Core`) from a checkpoint, which consists of separately encoded parts called
 * units. Call `unit` for each part in any order, then call `finish`.
 */
export class CheckpointLoader {
  readonly #core: Core;
  #header: Uint8Array | undefined = undefined;
  /**
   * Chunks of request ids are buffered until the header is decoded, because the header says which of the two request
   * tables each chunk belongs to.
   */
  readonly #requests = new Map<number, Uint8Array>();
  readonly #queues = new Map<number, QueueState>();
  readonly #pages = new Map<number, QueuePage[]>();
  /** The pages that were stored as runs. */
  readonly #runPages = new Map<QueuePage, PageRuns>();
  /** Group chunks and window log chunks are buffered until their queues are loaded. */
  readonly #fifo = new Map<number, Uint8Array>();
  readonly #keys = new Set<number>();

  constructor(core: Core) {
    this.#core = core;
  }

  unit(key: number, bytes: Uint8Array): string | undefined {
    if (!Number.isSafeInteger(key) || key < 0) return "a unit key is not a non-negative integer";
    if (this.#keys.has(key)) return `unit ${key} appears twice`;
    this.#keys.add(key);
    const kind = key % 8;
    const number = Math.floor(key / 8);
    const ok = this.#loadUnit(kind, number, bytes);
    return ok ? undefined : `unit ${key} is malformed`;
  }

  #loadUnit(kind: number, number: number, bytes: Uint8Array): boolean {
    const numbered = number > 0 && number < ID_END;
    switch (kind) {
      case UNIT_KIND.header:
        this.#header = bytes.slice();
        return number === 0;
      case UNIT_KIND.queue: {
        if (!numbered) return false;
        const queue = decodeQueue(number as QueueId, new ByteReader(bytes), this.#core);
        if (queue === undefined) return false;
        omitSkippedNumbers(queue);
        this.#queues.set(number, queue);
        return true;
      }
      case UNIT_KIND.catalogue:
        return numbered && this.#core.catalogue.load(number as QueueId, new ByteReader(bytes));
      case UNIT_KIND.page:
        return numbered && this.#loadPage(number, bytes);
      case UNIT_KIND.requests:
        this.#requests.set(number, bytes.slice());
        return numbered;
      case UNIT_KIND.moves:
        return numbered && this.#core.moves.load(number, new ByteReader(bytes));
      case UNIT_KIND.fifo:
        this.#fifo.set(number, bytes.slice());
        return numbered;
      default:
        return false;
    }
  }

  /** Pages that arrive before their queue are buffered as bytes. */
  readonly #bufferedPages = new Map<number, Uint8Array>();

  #loadPage(number: number, bytes: Uint8Array): boolean {
    const reader = new ByteReader(bytes);
    reader.skip(1);
    const queue = this.#queues.get(reader.u48());
    if (!reader.ok) return false;
    if (queue === undefined) {
      this.#bufferedPages.set(number, new Uint8Array(bytes));
      return true;
    }
    // The caller may reuse its buffer.
    const isKept = bytes[0] === RUN_PAGE_UNIT_VERSION;
    return this.#decodePage(number, isKept ? new Uint8Array(bytes) : bytes, queue);
  }

  #decodePage(number: number, bytes: Uint8Array, queue: QueueState): boolean {
    const decoded = decodePage(this.#core, { number, bytes, queue });
    if (decoded === undefined) return false;
    const { page, runs } = decoded;
    if (runs !== undefined) this.#runPages.set(page, runs);
    if (page.full) this.#core.pool.onClosed(page);
    // Shrink sparse pages immediately, because many of them at full size might not fit in memory.
    this.#core.pool.shrinkLoaded(page);
    const pages = this.#pages.get(queue.id);
    if (pages === undefined) this.#pages.set(queue.id, [page]);
    else pages.push(page);
    return true;
  }

  finish(): string | undefined {
    const core = this.#core;
    if (this.#header === undefined || !decodeHeader(core, this.#header)) {
      return "the header unit is missing or malformed";
    }
    const pageError = this.#finishPages();
    if (pageError !== undefined) return pageError;
    if (this.#runPages.size > 0 && !core.rules.storesPageRuns)
      return "a page has runs below feature level 7";
    for (const [number, bytes] of sortedEntries(this.#requests)) {
      if (!core.requests.loadChunk(number, bytes)) return "a request ledger unit is malformed";
    }
    for (const key of this.#keys) {
      const kind = key % 8;
      const counted =
        kind === UNIT_KIND.page || kind === UNIT_KIND.requests || kind === UNIT_KIND.fifo;
      if (counted && Math.floor(key / 8) >= core.nextUnit)
        return `unit ${key} has an unassigned number`;
    }
    return findViolation(core, this.#runPages);
  }

  #finishPages(): string | undefined {
    const core = this.#core;
    for (const [number, bytes] of this.#bufferedPages) {
      const reader = new ByteReader(bytes, 1);
      const queue = this.#queues.get(reader.u48());
      if (queue === undefined) return "a page belongs to a missing queue";
      if (!this.#decodePage(number, bytes, queue)) return "a page unit is malformed";
    }
    // Load the groups first, because the messages are linked to them.
    for (const [number, bytes] of sortedEntries(this.#fifo)) {
      const load = bytes[0] === RECORD_UNIT_VERSION ? loadRecordUnit : loadFifoUnit;
      if (!load(core, this.#queues, number, bytes))
        return "a message group or FIFO unit is malformed";
    }
    for (const [id, queue] of sortedEntries(this.#queues)) {
      queue.saved = true;
      if (queue.deleted) core.remnants.set(id, queue);
      else core.addQueue(queue);
      const pages = (this.#pages.get(id) ?? []).sort((a, b) => a.firstSequence - b.firstSequence);
      let end = 1;
      for (const page of pages) {
        if (page.firstSequence < end) return "two pages overlap";
        end = page.firstSequence + page.used;
        const before = queue.pages.last();
        if (before?.full === false) core.pool.onClosed(before);
        queue.pages.push(page);
        core.pool.packSparse();
      }
      if (end > queue.nextSequence) return "a page includes unassigned sequence numbers";
    }
    return this.#link() ? undefined : "a message belongs to a missing group";
  }

  /** Rebuilds the structures derived from the positions: ready sets, deadlines, outbox order and retention bounds. */
  #link(): boolean {
    const core = this.#core;
    for (const [id, queue] of this.#queues) {
      const outbox: Located[] = [];
      for (const page of this.#pages.get(id) ?? []) {
        if (!linkPage(core, page, outbox)) return false;
      }
      queue.fifo?.groups.link();
      outbox.sort((a, b) => a.page.token(a.position) - b.page.token(b.position));
      for (const message of outbox) linkToLane(core, message);
      restoreJobTimers(core, queue);
      if (queue.delayChanges !== undefined) core.changingDelays.add(queue);
      updateBacklogMemory(core, queue);
    }
    return true;
  }
}

/** Adds a chunk of groups, deduplication records or attempt records to its queue. Returns false if it is malformed. */
function loadFifoUnit(
  core: Core,
  queues: ReadonlyMap<number, QueueState>,
  number: number,
  bytes: Uint8Array,
): boolean {
  const reader = new ByteReader(bytes);
  const head = decodeFifoUnit(reader);
  const queue = queues.get(head?.queueId ?? 0);
  if (head === undefined || queue === undefined) return false;
  const { fifo } = queue;
  if (fifo === undefined) {
    if (head.content !== FIFO_UNIT.groups) return false;
    queue.fair ??= new FairState(core, queue.id);
    return queue.fair.tenants.load(number, reader);
  }
  if (head.content === FIFO_UNIT.groups) return fifo.groups.load(number, reader);
  const isAttempts = head.content === FIFO_UNIT.attempts;
  return (isAttempts ? fifo.attempts : fifo.deduplications).load(number, reader);
}
