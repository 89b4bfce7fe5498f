/**
 * Holds the records of the jobs of one queue. A job that has ended correctly is forgotten after a while, so memory does
 * not grow with the length of a run. Any later sign of that job is then a violation.
 */
import { AttemptChecker, type LeaseObserver } from "./attempts.ts";
import type { Findings } from "./findings.ts";
import { describeJob, type Job, type JobRules } from "./job.ts";
import { checkEnding, countEndings } from "./job-ending.ts";

/** How long the record of an ended job is kept, which exceeds the time for which a response can be late. */
const KEEP_MS = 120_000;

/** Numbers the jobs, and checks each before it forgets it. */
export class JobLedger {
  /** Undefined without an observer of the leases. */
  readonly attempts: AttemptChecker | undefined;
  readonly #rules: JobRules;
  readonly #findings: Findings;
  readonly #jobs = new Map<number, Job>();
  #next = 0;

  constructor(rules: JobRules, findings: Findings, observer?: LeaseObserver) {
    this.#rules = rules;
    this.#findings = findings;
    this.attempts = observer && new AttemptChecker(rules, observer);
  }

  add(create: (number: number) => Job): Job {
    const job = create(this.#next++);
    this.#jobs.set(job.number, job);
    return job;
  }

  /** Returns the job whose number starts a message's body, or reports that there is none. */
  find(body: string): Job | undefined {
    const number = Number.parseInt(body, 10);
    const job = this.#jobs.get(number);
    if (job !== undefined) return job;
    if (number < this.#next) this.#findings.report("ends-once", `job ${number} has reappeared`);
    else this.#findings.report("intact-messages", `message "${body.slice(0, 40)}" was never sent`);
    return undefined;
  }

  /** Records the id with which a job was confirmed, delivered or listed. */
  identify(job: Job, messageId: string): void {
    job.messageId ??= messageId;
    if (job.messageId !== messageId)
      this.#findings.report("ends-once", `a job was stored twice: ${describeJob(job)}`);
  }

  markEnded(job: Job, nowMs: number): void {
    if (job.endedMs === undefined) this.#findings.add("ended");
    job.endedMs = nowMs;
  }

  /** Forgets old jobs that have ended. One that still lacks something, such as its follow-up, stays until `finish`. */
  sweep(nowMs: number): void {
    for (const job of this.#jobs.values()) {
      if (nowMs - job.createdMs < KEEP_MS) return;
      const isOld = nowMs - (job.endedMs ?? nowMs) >= KEEP_MS && countEndings(job) > 0;
      if (isOld && checkEnding(job, this.#rules).next().done) this.#close(job);
    }
  }

  /** Checks all remaining jobs. The queues must have drained. */
  finish(): void {
    for (const job of this.#jobs.values()) this.#close(job);
  }

  #close(job: Job): void {
    const attempts = this.attempts?.check(job) ?? [];
    for (const [check, what] of [...checkEnding(job, this.#rules), ...attempts])
      this.#findings.report(check, `a job ${what}: ${describeJob(job)}`);
    this.#jobs.delete(job.number);
  }
}
