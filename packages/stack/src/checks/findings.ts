/** The promises that the job workload checks, and what one run has found. */
import { type Evidence, evidenceOf, unfinished, type Violation } from "@kqueuey/sim";

/** What users are promised, by the name of the check. */
export const PROMISES = {
  "ends-once":
    "each confirmed job is stored once, and ends exactly once in a way that it has earned",
  "intact-messages": "every delivered message was sent, and arrives unchanged",
  "follow-ups": "a job has exactly the follow-up of the run whose acknowledgement took effect",
  results: "a job has the result of the run whose acknowledgement took effect",
  attempts: "a worker that can reconnect before its lease ends uses attempts only for failed runs",
  "last-attempts": "a worker's job runs out of attempts only if it was claimed for a free handler",
  "poison-jobs": "a job that kills its process dead-letters no job that had three attempts left",
  "crash-backoff": "a job that gets its worker killed twice in a row waits before its next attempt",
  interruptions: "the first ten shutdowns that cut a job short use no attempt, and later ones do",
  "outlasting-jobs": "a job that outlasts a shutdown keeps its group and its share of a limit",
  "blocked-handlers": "a handler that blocks its process makes no job fail or run again",
  outages: "an outage of the cluster makes no dead letter, and repeats no finished job",
  "long-jobs": "a long job outlasts a network stall that is short compared with its age",
  finishing: "ending or renewing a lease never waits behind new work",
  overload:
    "an overloaded cluster stores each send that it confirms once, and none that it refuses",
  "send-order": "a provably older message neither replaces nor follows a newer one",
  "exclusive-leases": "one handler at a time has a valid lease of a job, and none after its end",
  holders: "the worker that is shown as the holder of a job is the process that received it",
  repeats: "the jobs of a failed batch run again in smaller batches, after that call was aborted",
  "fifo-order": "handlers with valid leases run the jobs of a FIFO group in order",
  slots: "one handler at a time has a valid lease in a slot",
  "unique-jobs": "unique sends never give a slot two live jobs",
  "duplicate-ids": "a duplicate names a job that was live in its slot during the call",
  "free-slots": "a unique send or follow-up is stored if its slot is free",
  "retried-duplicates": "the retry of a duplicate stores nothing, and names the same job",
  "purged-keys": "a purge frees the keys of its messages, but not for a retry of their own send",
  "complete-parents":
    "a parent starts only after its children have ended, and has the right counts",
  "released-parents": "every parent whose children have ended runs after the faults have ended",
  "repeated-fan-outs": "a repeated fan-out stores nothing again, except a failed child once",
  "joined-parents": "a parent waits for every parent that the handler of one of its children sent",
  "done-places": "no repeat, repair or redrive stores a child for a place that is done",
  "repaired-places": "a repair or a redrive fills every failed place that it does not report",
  "listed-children": "the listing of a flow at rest has exactly its unfinished descendants",
  "cancelled-flows": "no parent of a cancelled flow runs, and none of its descendants remains",
  "in-flight-limits": "the handlers with valid leases stay within the concurrency limits",
  "rate-limit": "handlers start no faster than the rate limit allows",
  "topic-copies": "a publish reaches every matching subscription once, or none if it failed",
  "side-effects": "no removal takes the attempts or the waiting copies of another queue with it",
  "letter-counts":
    "the counts of dead letters are exact, whatever attributes and failure texts say",
  "selected-letters": "an action changes exactly the dead letters that its selection has counted",
  "complete-redrives": "a redrive returns every dead letter that it can, and reports the others",
  "letter-rights": "a call for dead letters needs the rights on their store and their destination",
  "paused-groups": "no job of a paused group is leased after the pause is confirmed",
  "resumed-groups": "a group's jobs finish once its pause, hold, debt or rate has been lifted",
  "group-changes": "concurrent changes to different groups all survive",
  "cancelled-groups": "a cancellation ends exactly the jobs that it counts, and only in its group",
  schedules: "each run of a schedule sends at most one message",
  "access-keys": "a call succeeds only if its access key is valid and has the right",
  "valid-calls": "a valid call succeeds or fails with a transient error",
  bystander: "a small, unrelated queue keeps working through every fault that is not its own",
  charges: "a producer that fills another queue is refused until that queue is within its share",
  "full-caches": "a full cache changes no result, and a search that gives up says so",
  drains: "after the faults have ended, all queues drain and all workers stop",
} as const;

/** The name of a check. */
export type Check = keyof typeof PROMISES;

/** Further violations of one check add no information. */
const VIOLATIONS_PER_CHECK_MAX = 5;

/** Collects violations, and counts events such as the effects of features. */
export class Findings {
  readonly violations: Violation[] = [];
  readonly counts = new Map<string, number>();
  readonly #onViolation: ((violation: Violation) => void) | undefined;

  constructor(onViolation?: (violation: Violation) => void) {
    this.#onViolation = onViolation;
  }

  /** A plain text describes a safety violation, except for `drains`, which checks only convergence. */
  report(checker: Check, observed: string | Evidence): void {
    const earlier = this.violations.filter((each) => each.checker === checker);
    if (earlier.length === VIOLATIONS_PER_CHECK_MAX) return;
    const evidence = evidenceOf(observed);
    const violation = {
      checker,
      promise: PROMISES[checker],
      ...(checker === "drains" ? unfinished(evidence.what) : evidence),
    };
    this.violations.push(violation);
    this.#onViolation?.(violation);
  }

  add(event: string): void {
    this.counts.set(event, this.count(event) + 1);
  }

  count(event: string): number {
    return this.counts.get(event) ?? 0;
  }
}
