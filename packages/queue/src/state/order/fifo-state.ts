/**
 * The state that a FIFO queue has in addition to its message index: the message groups, the order in which they are
 * served, and the records of deduplication ids and receive attempts.
 *
 * The messages of a group form a chain: a doubly linked list in sequence order, stored in their pages. Only the ready
 * messages at the front of a chain can be received. A group is therefore locked exactly while its head (first message)
 * is leased or delayed, and no counter is needed.
 *
 * The round is the round-robin list of groups whose head is ready. Each time its head becomes ready, a group joins the
 * end of the round. It then gets a ticket: an increasing number that records its position and is never reused.
 */

import { FIFO_UNIT, WindowLog } from "../dedup/window-log.ts";
import type { Unit, UnitDeps } from "../units/units.ts";
import { GroupTable } from "./group-table.ts";
import { ReadyHeads } from "./ready-heads.ts";

/** The message groups, deduplication log and receive attempt log of one FIFO queue. */
export class FifoState {
  readonly groups: GroupTable;
  /** The ticket of the next group that joins the round. */
  nextTicket = 1;
  /** Used by a move task that is draining this queue. */
  readonly readyHeads: ReadyHeads = new ReadyHeads();
  readonly deduplications: WindowLog;
  readonly attempts: WindowLog;

  constructor(deps: UnitDeps, queueId: number) {
    this.groups = new GroupTable(deps, queueId);
    this.deduplications = new WindowLog(deps, FIFO_UNIT.deduplications, queueId);
    this.attempts = new WindowLog(deps, FIFO_UNIT.attempts, queueId);
  }

  get bytes(): number {
    const logs = [this.deduplications, this.attempts];
    return logs.reduce((sum, log) => sum + log.bytes + log.indexBytes, this.groups.bytes);
  }

  *units(): Iterable<Unit> {
    yield* this.groups.units();
    yield* this.deduplications.units();
    yield* this.attempts.units();
  }

  /** Removes all of this state's checkpoint units. */
  drop(): void {
    this.groups.drop();
    this.deduplications.close();
    this.attempts.close();
  }
}
