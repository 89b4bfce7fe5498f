/**
 * The work that one log entry may do on messages and groups that its commands do not name. It applies from feature
 * level 6. Every entry starts with a full budget, so checkpoints do not store it.
 */
import { GROUP_STEPS_MAX, HOUSEKEEPING_STEPS_MAX } from "../format/limits.ts";

/** What remains of the budget of the entry that is being applied. */
export class EntryBudget {
  /** How many parked groups may have their limits checked again. */
  reviews = 0;
  /** How many limited groups the receives may park. */
  parks = 0;
  /** How many expired or exhausted messages the receives may remove. */
  moves = 0;

  refill(): void {
    this.reviews = GROUP_STEPS_MAX;
    this.parks = GROUP_STEPS_MAX;
    this.moves = HOUSEKEEPING_STEPS_MAX;
  }
}
