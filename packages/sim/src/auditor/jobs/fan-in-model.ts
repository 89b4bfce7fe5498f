/**
 * The auditor's model of parents and their places. The model of a child's Raft group records how the holder of each
 * place has ended, and the model of the parent's group records what has been reported. Neither models the unreported
 * blocks in between, which the checker `child-places` judges by their effect.
 */
import type { Address, ChildCounts, ClaimOutcome, MessageId } from "../../history/event.ts";

/** The address of a parent and the index of one of its places. */
export interface Place extends Address {
  readonly index: number;
}

/** The state of a place that is no longer pending. */
export type PlaceState = "failed" | "done";

/** One bit of a block. */
export interface PlaceMark {
  readonly place: Place;
  readonly state: PlaceState;
}

/** The end of a message that held a place. */
export interface Ending extends PlaceMark {
  /** The fate of the message, or "lost" if its body was. */
  readonly cause: string;
  readonly body: string;
  /** The index of the log entry. */
  readonly index: number;
}

/** One `claimPlace` in the log. */
export interface Claim {
  readonly fingerprint: string;
  readonly outcome: ClaimOutcome;
  /** The index of the log entry. */
  readonly index: number;
}

/** A parent in the queue to which it was sent. */
export interface Parent {
  readonly id: MessageId;
  readonly body: string;
  readonly sentTotal: number;
  /** It includes the places that claims have added. */
  total: number;
  readonly allowsFailures: boolean;
  /** Every claim at the parent's address in log order, including the repeated and the refused ones. */
  readonly claims: Claim[];
  /** The index of the entry that closed the parent. */
  closedAt?: number;
  /** Whether a reschedule that accepts incomplete work was refused because the parent was closed. */
  resistedForce?: boolean;
  /** Whether a report has arrived while the parent was closed. */
  droppedReport?: boolean;
  /** The places that have been reported while the parent was waiting and open. */
  readonly places: Places;
  /** The counts from each log index at which they changed, starting with the entry that stored the parent. */
  readonly progress: { readonly index: number; readonly counts: ChildCounts }[];
  /** Set once the parent no longer waits, together with the index of that entry. */
  end?: { readonly how: "released" | "forced" | "removed"; readonly index: number };
  /** The number of reschedules that were refused while the parent was waiting. */
  refusals: number;
}

const FAILED_INDEXES_MAX = 100;

/** The places of one parent. A place only rises, from pending to failed to done. */
export class Places {
  readonly #states = new Map<number, PlaceState>();

  /** Returns whether the state of the place has changed. */
  raise(index: number, state: PlaceState): boolean {
    if (this.hasReached(index, state)) return false;
    this.#states.set(index, state);
    return true;
  }

  /** Whether the place has this state or a higher one. */
  hasReached(index: number, state: PlaceState): boolean {
    const current = this.#states.get(index);
    return current === "done" || current === state;
  }

  stateOf(index: number): PlaceState | "pending" {
    return this.#states.get(index) ?? "pending";
  }

  /** Counts the places of a parent with `total` children. */
  count(total: number): ChildCounts {
    const indexesOf = (wanted: PlaceState): number[] =>
      [...this.#states].flatMap(([index, state]) => (state === wanted ? index : []));
    const failed = indexesOf("failed").sort((a, b) => a - b);
    const failedIndexes = failed.slice(0, FAILED_INDEXES_MAX);
    return { total, done: indexesOf("done").length, failed: failed.length, failedIndexes };
  }
}

/** Whether a parent with these counts may run without being forced. */
export function isComplete({ total, done, failed }: ChildCounts, allowsFailures: boolean): boolean {
  return done + (allowsFailures ? failed : 0) === total;
}

/** Whether two addresses name the same parent. */
export function isSameParent(one: Address, other: Address): boolean {
  return one.group === other.group && one.queue === other.queue && one.sequence === other.sequence;
}

/** Describes counts, so that equal counts have equal texts. */
export function describeCounts(counts: ChildCounts | undefined): string {
  if (counts === undefined) return "no counts";
  const { total, done, failed, failedIndexes } = counts;
  return `${done} of ${total} done and ${failed} failed [${failedIndexes.join()}]`;
}
