/**
 * Decides which copies go into a shipment. The lanes take turns for the first half of it, so that the backlog of one
 * subscriber cannot delay the others. The second half is filled publish by publish, oldest first. That brings the lanes
 * back to the same publishes, whose bodies they then share. The copies of proposed publishes come last.
 */
import type {
  Lane,
  LaneCursor,
  LaneRange,
  OutboxItem,
  OutboxMessage,
  TransferView,
} from "@kqueuey/queue";
import type { BodyRef } from "@kqueuey/storage";
import type { BodyStatus } from "../repair/lost-bodies.ts";
import { ShipmentBodies } from "./shipment-bodies.ts";
import { HELD_BACK_MAX, HeldBack, SHIPMENT_BYTES_MAX } from "./shipment-plan.ts";

/** The copies for other groups that one plan skips: in all lanes together, but at least and at most in each lane. */
const PASSED_OVER = { total: 16_384, laneMin: 64, laneMax: 2_048 } as const;
/** The maximum number of comparisons with which one plan searches for the oldest publish. */
const COMPARISONS_MAX = 100_000;

/** A lane that may contribute to a shipment. */
export interface CandidateLane {
  readonly lane: Lane;
  /** The sequence numbers of the copies that a proposed `settleShipment` removes, in the order of the lane. */
  readonly departing: readonly number[];
  /** The number of copies that proposed publishes add. */
  readonly expected: number;
  readonly copiesMax: number;
  /** If present, the lane ends before the first copy whose log entry it rejects. */
  readonly isReady: ((entry: number) => boolean) | undefined;
  /** Present if the lane leads to a partitioned queue. */
  readonly partitioning: Partitioning | undefined;
}

/** Selects the copies of a lane whose partitions are in the shipment's group. It lasts while their routes do. */
export interface Partitioning {
  /** Returns true if a copy must go to a partition in another group. All copies of a FIFO group agree. */
  goesElsewhere(copy: OutboxMessage): boolean;
  /**
   * No copy up to this outbox number waits for this group. Plans advance it, so that they do not keep routing the
   * copies that wait for an unavailable partition.
   */
  searchedThrough: number;
}

/** The settings of one plan. */
export interface CopyPlanOptions {
  /** Rotates the lane that goes first. */
  readonly turn: number;
  readonly copiesMax: number;
  readonly statusOf: (body: BodyRef) => BodyStatus;
}

/** The copies to ship, and the discarded copies that were found on the way. */
export interface CopyPlan {
  readonly ranges: readonly LaneRange[];
  /** The copies of the lanes in which others were skipped. */
  readonly items: readonly OutboxItem[];
  readonly count: number;
  readonly discarded: readonly OutboxItem[];
}

type Transfers = Pick<TransferView, "cursor" | "message">;

/** Takes copies from lanes that lead to one Raft group. `expectedBytes` is the size of the proposed publishes. */
export function planCopies(
  transfers: Transfers,
  lanes: readonly CandidateLane[],
  options: CopyPlanOptions,
  expectedBytes: number,
): CopyPlan {
  const { turn, copiesMax, statusOf } = options;
  const share = Math.max(PASSED_OVER.laneMin, PASSED_OVER.total / lanes.length);
  const passedOverMax = Math.min(share, PASSED_OVER.laneMax);
  const scan: Scan = { transfers, statusOf, passedOverMax, discarded: [] };
  const first = turn % lanes.length;
  const readers = [...lanes.slice(first), ...lanes.slice(0, first)].map(
    (lane) => new LaneReader(lane, scan),
  );
  const selection = new Selection();
  selection.takeInTurns(readers, copiesMax / 2, SHIPMENT_BYTES_MAX / 2);
  selection.takeOldest(readers, copiesMax);
  const expected = readers.reduce((sum, reader) => sum + reader.expected, 0);
  const takesExpected =
    selection.count + expected <= copiesMax &&
    selection.bodies.bytes + expectedBytes <= SHIPMENT_BYTES_MAX;
  const ranges: LaneRange[] = [];
  const items: OutboxItem[] = [];
  for (const reader of readers) {
    const { source: queue, target } = reader.lane;
    const count = reader.taken.length + (takesExpected ? reader.expected : 0);
    if (!reader.isRun) for (const sequence of reader.taken) items.push({ queue, sequence, target });
    else if (count > 0) ranges.push({ queue, target, count });
  }
  const count = selection.count + (takesExpected ? expected : 0);
  return { ranges, items, count, discarded: scan.discarded };
}

/** What the lanes of one plan share. */
interface Scan extends Pick<CopyPlanOptions, "statusOf"> {
  readonly transfers: Transfers;
  readonly passedOverMax: number;
  readonly discarded: OutboxItem[];
}

/** The size of a shipment while it is being filled. */
class Selection {
  readonly bodies = new ShipmentBodies();
  count = 0;

  takeInTurns(readers: readonly LaneReader[], copiesMax: number, bytesMax: number): void {
    for (let left = readers; left.length > 0;)
      left = left.filter((reader) => this.#take(reader, copiesMax, bytesMax));
  }

  takeOldest(readers: readonly LaneReader[], copiesMax: number): void {
    let left = readers.filter(({ hasCopy }) => hasCopy);
    for (let compared = 0; left.length > 0 && compared < COMPARISONS_MAX; compared += left.length) {
      const { entry, offset } = left.reduce(older).cursor;
      left = left.filter((reader) => {
        if (reader.cursor.entry !== entry || reader.cursor.offset !== offset) return true;
        return this.#take(reader, copiesMax, SHIPMENT_BYTES_MAX) && reader.hasCopy;
      });
    }
  }

  #take(reader: LaneReader, copiesMax: number, bytesMax: number): boolean {
    if (!reader.hasCopy || this.count >= copiesMax) return false;
    if (!this.bodies.include(reader.cursor, bytesMax)) return false;
    this.count += 1;
    reader.take();
    return true;
  }
}

function older(one: LaneReader, other: LaneReader): LaneReader {
  const order = one.cursor.entry - other.cursor.entry || one.cursor.offset - other.cursor.offset;
  return order <= 0 ? one : other;
}

/** Finds the copies of one lane that may be shipped, in order. */
class LaneReader {
  readonly lane: Lane;
  readonly cursor: LaneCursor;
  /** Whether the cursor is at a copy that may be taken. */
  hasCopy: boolean;
  readonly taken: number[] = [];
  readonly #candidate: CandidateLane;
  readonly #scan: Scan;
  #heldBack: HeldBack | undefined;
  #departed = 0;
  #passedOver = 0;
  #isAtEnd = false;

  constructor(candidate: CandidateLane, scan: Scan) {
    this.lane = candidate.lane;
    this.cursor = scan.transfers.cursor(candidate.lane);
    this.#candidate = candidate;
    this.#scan = scan;
    const searched = candidate.partitioning?.searchedThrough ?? 0;
    if (searched > 0) this.#passedOver = this.cursor.skipThrough(searched);
    this.hasCopy = this.#passedOver < scan.passedOverMax && this.#advance();
  }

  /** Whether the copies are simply the first of their lane, so that their number identifies them. */
  get isRun(): boolean {
    return this.#heldBack === undefined && this.#candidate.partitioning === undefined;
  }

  /** The number of expected copies that would directly follow those that were taken. */
  get expected(): number {
    return this.#isAtEnd && this.isRun ? this.#candidate.expected : 0;
  }

  take(): void {
    const count = this.taken.push(this.cursor.sequence);
    this.hasCopy = count < this.#candidate.copiesMax && this.#advance();
  }

  #advance(): boolean {
    const { cursor } = this;
    const { departing, partitioning, isReady } = this.#candidate;
    while (cursor.next()) {
      if (cursor.isShipped && cursor.sequence === departing[this.#departed]) this.#departed += 1;
      else if (partitioning?.goesElsewhere(this.#message()) === true) {
        if (this.taken.length === 0 && this.#heldBack === undefined)
          partitioning.searchedThrough = cursor.number;
        this.#passedOver += 1;
        if (this.#passedOver >= this.#scan.passedOverMax) return false;
      }
      // A shipped copy may still be refused, and nothing may overtake it.
      else if (cursor.isShipped || isReady?.(cursor.entry) === false) return false;
      else if (!this.#isHeldBack()) return true;
      else if (this.#heldBack?.count === HELD_BACK_MAX) return false;
    }
    this.#isAtEnd = true;
    return false;
  }

  #isHeldBack(): boolean {
    const status = this.#scan.statusOf(this.cursor);
    if (status === "intact" && this.#heldBack === undefined) return false;
    const message = this.#message();
    if (status === "discarded") this.#scan.discarded.push(message);
    this.#heldBack ??= new HeldBack();
    return this.#heldBack.holds(message, status !== "intact");
  }

  #message(): OutboxMessage {
    return this.#scan.transfers.message(this.lane, this.cursor.sequence);
  }
}
