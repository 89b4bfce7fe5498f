/**
 * The era of a data group counts how often an operator has recovered it. Replicas of different eras have diverged logs
 * and must not communicate. The era is not stored: each era has its own range of terms and of placement epochs,
 * so every Raft message, report and placement shows its era. See docs/internals/groups/recovery.md.
 */
import { type Incarnation, incarnation, type Term, term } from "@kqueuey/base";

/** The last era whose numbers fit into their fields. */
export const ERA_MAX = 4_095;
const TERMS_PER_ERA = 2 ** 32;
const EPOCHS_PER_ERA = 2 ** 20;
const INCARNATIONS_PER_ERA = 2 ** 20;
const SHIPMENTS_PER_ERA = 2 ** 36;

/** The first number of each kind in an era. */
export interface EraStart {
  readonly term: Term;
  readonly epoch: number;
  readonly incarnation: Incarnation;
  readonly shipment: number;
}

/** Returns the first numbers of an era, which are higher than all numbers of earlier eras. */
export function startOfEra(era: number): EraStart {
  return {
    term: term(era * TERMS_PER_ERA),
    epoch: era * EPOCHS_PER_ERA,
    incarnation: incarnation(era * INCARNATIONS_PER_ERA),
    shipment: era * SHIPMENTS_PER_ERA,
  };
}

/** Returns the era to which a term belongs. */
export function eraOfTerm(at: number): number {
  return Math.floor(at / TERMS_PER_ERA);
}

/** Returns the era of a placement. */
export function eraOfPlacement({ epoch }: { readonly epoch: number }): number {
  return Math.floor(epoch / EPOCHS_PER_ERA);
}

/** Returns true if two terms are of different eras. A new replica has term 0, and takes the era of its first leader. */
export function areErasDifferent(one: number, other: number): boolean {
  return one !== 0 && other !== 0 && eraOfTerm(one) !== eraOfTerm(other);
}
