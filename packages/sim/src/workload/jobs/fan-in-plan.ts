/** The part of a plan that adds parents and children to the job workload. */

/** The probability of each use of fan-in at each opportunity, out of 10,000. */
export interface FanInRates {
  /** A parent allows failures. */
  readonly allowFailures: number;
  /** A child is itself a parent. */
  readonly nested: number;
  /** A parent has up to 100,000 places, of which only a few at the edges of blocks get a child. */
  readonly sparse: number;
  /** A producer crashes before its last batch, and starts again with new request ids. */
  readonly restart: number;
  /** A worker passes the place of its message to a follow-up message. */
  readonly heir: number;
  /** An operator's action is a reschedule of a waiting parent. Half of them accept incomplete work. */
  readonly reschedule: number;
  /** An operator's action is the retry of a dead child. */
  readonly redrive: number;
  /** An operator's action creates the temporary queue, or purges, empties or deletes it. */
  readonly temporary: number;
}

/** The clients that send parents and children. The workers of the job workload process them. */
export interface FanInPlan {
  readonly producers: number;
  /** The maximum number of places of an ordinary parent. */
  readonly childrenMax: number;
  /** If not 0, one parent has this many children, which all go to a queue of their own. */
  readonly wideChildren: number;
  readonly rates: FanInRates;
}
