/**
 * Checks each handler that starts against those that are running. Only handlers whose leases are certainly valid count,
 * because a worker that was frozen or cut off may continue after its job has gone to another.
 */
import type { Check, Findings } from "./findings.ts";
import { describeJob, isAcknowledged, type JobRules, type Run } from "./job.ts";

/** Tracks the running handlers of one queue. */
export class RunningHandlers {
  readonly #rules: JobRules;
  readonly #findings: Findings;
  readonly #running = new Set<Run>();
  /** For each FIFO group, the highest job that a call has started with. All earlier jobs must have left the queue. */
  readonly #heads = new Map<string | undefined, number>();
  /** A token bucket for the starts of handlers. */
  #bucket: { readonly tokens: number; readonly atMs: number };

  constructor(rules: JobRules, findings: Findings, nowMs: number) {
    this.#rules = rules;
    this.#findings = findings;
    this.#bucket = { tokens: rules.rate?.burst ?? 0, atMs: nowMs };
  }

  start(run: Run, hasLease: () => boolean, nowMs: number): void {
    const { attempts, isFifo, inFlight, groupInFlight } = this.#rules;
    if (attempts > 0 && run.attempt > attempts)
      this.#report("attempts", run, "has no attempt left");
    // An abandoned lease is known exactly, so a later delivery during it is early even if its own response was late.
    if (
      run.job.runs.some(
        (each) => each.end === "abandoned" && each.attempt < run.attempt && each.hasLease?.(),
      )
    )
      this.#report("exclusive-leases", run, "was redelivered before its lease had expired");
    if (!hasLease()) return;
    this.#checkEarlierRuns(run);
    this.#checkRate(run, nowMs);
    if (isFifo || (inFlight ?? groupInFlight ?? run.job.slot) !== undefined) {
      const others = this.withLease();
      const ofGroup = others.filter(({ job }) => job.group === run.job.group);
      if (isFifo) this.#checkOrder(run, ofGroup);
      if (run.job.slot !== undefined && others.some(({ job }) => job.slot === run.job.slot))
        this.#report("slots", run, "started beside another job of its slot");
      this.#checkLimit(run, others.length, inFlight, "inFlightLimit");
      this.#checkLimit(run, ofGroup.length, groupInFlight, "groupLimit");
    }
    run.hasLease = hasLease;
    this.#running.add(run);
  }

  end(run: Run): void {
    this.#running.delete(run);
    if (run.end !== "abandoned") run.hasLease = undefined;
  }

  /** Returns the running handlers whose leases are certainly valid now. */
  withLease(): Run[] {
    return [...this.#running].filter((run) => run.hasLease?.());
  }

  /** Forgets the handlers of a process that was killed. */
  endAllOf(worker: string): void {
    for (const run of this.#running) if (run.worker === worker) this.end(run);
  }

  #checkEarlierRuns(run: Run): void {
    const { job, token, attempt } = run;
    if (job.cancel === "waiting")
      this.#report("exclusive-leases", run, "ran after its cancellation");
    for (const earlier of job.runs) {
      if (earlier === run) continue;
      if (earlier.hasLease?.() === true)
        this.#report("exclusive-leases", run, "has two valid leases");
      if (isAcknowledged(earlier))
        this.#report("exclusive-leases", run, "ran after its acknowledgement");
      this.#checkRepeat(run, earlier);
      if (token !== undefined && token <= (earlier.token ?? 0))
        this.#report("exclusive-leases", run, "has a fencing token that did not increase");
      const hasFailed = earlier.end === "failed" && earlier.hadLostLease !== true;
      // A FIFO batch returns a failed job as unprocessed if an earlier job of its group could not be acknowledged.
      const isCounted = !earlier.isManaged || (hasFailed && !this.#rules.isFifo);
      if (attempt < earlier.attempt + Number(isCounted))
        job.unlessRedriven ??= { check: "attempts", what: "failed without using an attempt" };
    }
  }

  #checkRepeat(run: Run, { leftoverWork, attempt, batchCap = run.batchSize }: Run): void {
    if (leftoverWork?.aborted === false)
      this.#report("repeats", run, "started beside the work of its failed batch");
    if (run.isManaged && run.attempt === attempt && run.batchSize > batchCap)
      this.#report("repeats", run, `was repeated in a batch of more than ${batchCap}`);
  }

  #checkOrder(run: Run, ofGroup: readonly Run[]): void {
    const { job } = run;
    if (ofGroup.some(({ call }) => call !== run.call))
      this.#report("fifo-order", run, "started beside another handler of its group");
    const head = this.#heads.get(job.group) ?? -1;
    const latest = Math.max(head, ...ofGroup.map((other) => other.job.number));
    // A send that has failed may be stored after later ones.
    if (job.number < latest && job.send !== "unknown")
      job.unlessRedriven ??= { check: "fifo-order", what: `started after job ${latest}` };
    if (ofGroup.length === 0) this.#heads.set(job.group, Math.max(head, job.number));
    if (head >= 0) this.#findings.add("fifo");
  }

  #checkLimit(run: Run, others: number, limit: number | undefined, feature: string): void {
    if (others + 1 === limit) this.#findings.add(feature);
    if (limit !== undefined && others >= limit)
      this.#report("in-flight-limits", run, `started beside ${others} others under ${feature}`);
  }

  /** The limit applies to grants. A handler starts up to one lease later, so the bucket holds that much more. */
  #checkRate(run: Run, nowMs: number): void {
    const { rate, leaseMs } = this.#rules;
    if (rate === undefined) return;
    const perMs = rate.count / 1_000;
    const refilled = this.#bucket.tokens + (nowMs - this.#bucket.atMs) * perMs;
    const tokens = Math.min(rate.burst + leaseMs * perMs, refilled) - 1;
    this.#bucket = { tokens, atMs: nowMs };
    if (tokens < rate.count) this.#findings.add("rateLimit");
    if (tokens < 0) this.#report("rate-limit", run, `exceeded ${rate.count} starts per second`);
  }

  #report(check: Check, { job }: Run, what: string): void {
    this.#findings.report(check, `a job ${what}: ${describeJob(job)}`);
  }
}
