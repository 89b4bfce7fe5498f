/** The jobs of the tenant application: what the handler does with each, and what it has seen of each. */
import { must } from "@kqueuey/base";
import { DeadLetter, type Message, Postpone } from "@kqueuey/client";
import type { Findings } from "../checks/findings.ts";
import type { AppProcess } from "../cluster/app-process.ts";

/** The record of one job, whose body is its position in the list of all jobs. */
export interface TenantJob {
  readonly body: string;
  readonly queue: string;
  readonly groupId: string | undefined;
  /** What the handler does next. A job that postpones itself keeps running, so only a cancellation can end it. */
  action: "finish" | "postpone" | "die" | "hold";
  /** Set while the cluster must not lease the job: the check that forbids it, and the attempts that it has had. */
  ban?:
    | { readonly check: "paused-groups" | "cancelled-groups"; readonly attempts: number }
    | undefined;
  /** Whether the job must have finished by the end of the run. */
  isDue: boolean;
  hasStarted: boolean;
  hasFinished: boolean;
}

const WORK_MS = 80;
/** A hold lasts longer than any run. */
const HOLD_MS = 86_400_000;
const POSTPONEMENT = new Postpone({ delayMs: 300 });
const DEATH = new DeadLetter("this job is meant to die");
// A dead letter stores the stack trace, whose paths would make a simulated run depend on the location of the code.
DEATH.stack = DEATH.message;

/** Records all jobs of one run, and handles them. */
export class TenantJobs {
  readonly all: TenantJob[] = [];
  readonly #findings: Findings;

  constructor(findings: Findings) {
    this.#findings = findings;
  }

  /** The due jobs that have not finished. */
  get unfinished(): TenantJob[] {
    return this.all.filter(({ isDue, hasFinished }) => isDue && !hasFinished);
  }

  /** Records jobs that are about to be sent. */
  create(
    count: number,
    queue: string,
    groupId: string | undefined,
    action: TenantJob["action"] = "finish",
  ): TenantJob[] {
    return Array.from({ length: count }, () => {
      const progress = { isDue: false, hasStarted: false, hasFinished: false };
      const job = { body: String(this.all.length), queue, groupId, action, ...progress };
      this.all.push(job);
      return job;
    });
  }

  /** The handler of the workers. */
  async handle(app: AppProcess, message: Message): Promise<void> {
    const { text, attempt } = message;
    const job = must(this.all[Number(text)], "a job that was sent");
    const { ban, action, groupId } = job;
    job.hasStarted = true;
    if (ban !== undefined && attempt > ban.attempts)
      this.#findings.report(ban.check, `job ${text} of ${groupId} has started attempt ${attempt}`);
    await app.sleep(WORK_MS);
    if (action === "postpone") throw POSTPONEMENT;
    if (action === "die") throw DEATH;
    if (action === "finish") job.hasFinished = true;
    else {
      // A second hold could arrive after the operator has lifted the first.
      job.action = "finish";
      await message.release({ postpone: true, holdGroupMs: HOLD_MS });
    }
  }
}
