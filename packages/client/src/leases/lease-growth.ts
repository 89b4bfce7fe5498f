/**
 * The length of a worker's lease, which both threads compute. It grows with the age of the job, so that a long job
 * survives a longer network stall, and a short one is redelivered quickly if its process is killed.
 */

/** A lease lasts this many times the age of its job. */
const AGE_FACTOR = 3;

/** The bounds of a growing lease in milliseconds. */
export interface LeaseGrowth {
  /** The shortest length, which also determines how often the lease is renewed. */
  readonly leaseMs: number;
  readonly longestMs: number;
  /** Growth does not extend a lease beyond this age of its job. */
  readonly ageMaxMs: number;
}

/** Returns the length that a renewal requests for a job that was received `ageMs` ago. */
export function grownLeaseMs({ leaseMs, longestMs, ageMaxMs }: LeaseGrowth, ageMs: number): number {
  return Math.max(leaseMs, Math.floor(Math.min(AGE_FACTOR * ageMs, longestMs, ageMaxMs - ageMs)));
}
