/**
 * Finds out when an idle Raft group needs an entry to free the replicated records that recognise repeated calls: the
 * request ledger, and the window logs of FIFO queues. They have no timers, because every entry expires them.
 *
 * Each deadline frees all records of one kind at once, so a group writes at most four entries after its last command.
 */

import { GRACE_MS } from "../../apply/dedup/fifo-deduplication.ts";
import { FIFO_WINDOW_MS, IDEMPOTENCY_WINDOW_MS } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";

/** The deadline of one state machine. The search visits every queue, so its result is kept until the next entry. */
export class RecordExpiry {
  readonly #core: Core;
  #index = -1;
  #fifoDueMs = Number.POSITIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The cluster time at which an entry is needed unless another comes first, or infinity. */
  get dueMs(): number {
    const core = this.#core;
    if (!core.requests.isEmpty) return core.now + IDEMPOTENCY_WINDOW_MS;
    if (this.#index !== core.appliedIndex) this.#fifoDueMs = fifoDueTime(core);
    this.#index = core.appliedIndex;
    return this.#fifoDueMs;
  }
}

function fifoDueTime({ queues, now }: Core): number {
  let lastAt = Number.NEGATIVE_INFINITY;
  for (const { fifo } of queues.values())
    if (fifo) lastAt = Math.max(lastAt, fifo.deduplications.lastAt, fifo.attempts.lastAt);
  // Housekeeping looks at these records only in the first entry of each second.
  const expiresAt = Math.ceil((lastAt + FIFO_WINDOW_MS) / 1_000) * 1_000;
  return [expiresAt, expiresAt + GRACE_MS].find((time) => time > now) ?? Number.POSITIVE_INFINITY;
}
