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

/** The probability of each use of flows at each opportunity, out of 10,000. They need feature level 11. */
export interface FlowRates {
  /** The handler of a child sends a parent that joins the child's own parent. Any other delivery skips that call. */
  readonly join: number;
  /** An earlier handler repeats its call, as one does that has lost a response or outlasted its lease. */
  readonly repeat: number;
  /** A handler stops between its claim and its send. */
  readonly lostSend: number;
  /** A handler claims more places at once than one block of claims holds, and sends nothing. */
  readonly burst: number;
  /** An operator's action is the cancellation of a flow. */
  readonly cancel: number;
  /** A cancellation stops after it has closed some parents. */
  readonly interrupt: number;
  /** A producer sends a child that needs a free slot, as a repair does. */
  readonly repair: number;
}

/** The clients that send parents and children. The workers of the job workload process them. */
export interface FanInPlan {
  readonly producers: number;
  /** The maximum number of places of an ordinary parent. */
  readonly childrenMax: number;
  /** If not 0, one parent has this many children, which all go to a queue of their own. */
  readonly wideChildren: number;
  readonly rates: FanInRates;
  /** If set, handlers add places to their parents, and an operator cancels whole flows. */
  readonly flows?: FlowRates | undefined;
}
