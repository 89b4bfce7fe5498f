/** The counts that a parent shows of its children, in grants, results, explanations and peeks. */

/** The places of a parent by state. Those that are neither done nor failed are pending. */
export interface ChildCounts {
  readonly total: number;
  readonly done: number;
  readonly failed: number;
  /** The lowest indexes of the failed places, in ascending order. It has at most 100 of them. */
  readonly failedIndexes: readonly number[];
}
