/** The reference implementation of how a slot and a time to live follow a message to another queue. */
import { type Message, type Moment, setState } from "../model.ts";
import { carriedJob, type Job } from "./job-model.ts";
import { isSuccessor, type JobRules, type JobRulesDeps, messagesInSlot } from "./job-rules.ts";

interface MovedJobsDeps extends Pick<JobRulesDeps, "remove"> {
  readonly isUniform: boolean;
  readonly wallMs: number;
  readonly jobs: JobRules;
}

/** Returns the record with which a message leaves its queue. */
export function suspendedJob(
  { isUniform, wallMs }: MovedJobsDeps,
  { job }: Message,
): Job | undefined {
  if (job === undefined) return undefined;
  if (!isUniform) return carriedJob({ ...job, ttlMs: 0 });
  const left = job.slot === "" ? undefined : { name: job.slot, leftAtMs: wallMs };
  return carriedJob({ ...job, movedSlot: job.movedSlot ?? left });
}

/** Lets a message arrive. The workload deletes no dead-letter queue of jobs, so no slot returns from an outbox. */
export function resumeJob(rules: MovedJobsDeps, message: Message, at: Moment): void {
  const { job, queue, source } = message;
  setState(message, "ready");
  if (job === undefined || source !== 0) return;
  if (job.movedSlot !== undefined) {
    const rivals = messagesInSlot(queue, job.movedSlot.name);
    if (rivals.slice(-1).some((rival) => isNewer(rival, message))) {
      rules.remove(message, "replaced", at);
      return;
    }
    for (const rival of rivals) if (rival.state !== "leased") rules.remove(rival, "replaced", at);
    message.job = { ...job, slot: job.movedSlot.name, firstSentAt: at.now, dueAt: at.now };
  }
  if (isSuccessor(message)) rules.jobs.putDue(message, Number.POSITIVE_INFINITY, at);
  else rules.jobs.startTimeToLive(message, at.now, at);
}

function isNewer(rival: Message, arriving: Message): boolean {
  if (rival.job?.movedSlot === undefined) return true;
  const [rivalQueue, rivalSequence] = String(rival.id).split("/");
  const [queue, sequence] = String(arriving.id).split("/");
  if (rivalQueue === queue) return Number(rivalSequence) > Number(sequence);
  const laterMs = rival.job.movedSlot.leftAtMs - (arriving.job?.movedSlot?.leftAtMs ?? 0);
  return (laterMs || Number(rivalQueue) - Number(queue)) > 0;
}
