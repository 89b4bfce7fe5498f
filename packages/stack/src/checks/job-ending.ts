/**
 * Checks how a job has ended, and what it has left in other queues. A call whose outcome is unknown may or may not have
 * taken effect, so the check counts the certain endings and accepts none only if an uncertain one exists.
 */
import type { Check } from "./findings.ts";
import { countOutcomes, isAcknowledged, type Job, type JobRules, type Run } from "./job.ts";

/** A violated check and the reason. */
export type Problem = readonly [Check, string];

/** Returns the number of times that a job has certainly left the cluster. */
export function countEndings(job: Job): number {
  const isCancelled = job.cancel === "waiting" || job.cancel === "running";
  const cancels = Math.max(countOutcomes(job, "cancelled"), Number(isCancelled));
  return countSuccesses(job) + cancels + (job.deadLetters ?? 0);
}

/** Yields what is wrong with a job, provided that nothing more happens to it. */
export function* checkEnding(job: Job, rules: JobRules): Generator<Problem> {
  const endings = countEndings(job);
  const wasStored = job.send === "confirmed" || job.messageId !== undefined;
  const hasFullHistory = rules.hasHistory && !rules.mayEvict;
  const deaths = countOutcomes(job, "dead");
  if (endings > 1 || (deaths > 1 && !rules.hasRedrives)) yield ["ends-once", "ended twice"];
  if (endings === 0 && wasStored && !mayHaveEnded(job, hasFullHistory))
    yield ["ends-once", "was lost"];
  if (countOutcomes(job, "cancelled") > 0 && job.cancel === undefined && !job.mayBeReplaced)
    yield ["ends-once", "was cancelled without a request or a newer job in its slot"];
  if (deaths > 0 && countSuccesses(job) > 0 && !rules.hasRedrives)
    yield ["ends-once", "both succeeded and was dead-lettered"];
  const acknowledged = job.runs.find(isAcknowledged)?.token ?? Number.POSITIVE_INFINITY;
  if (job.runs.some(({ token = 0 }) => token > acknowledged))
    yield ["exclusive-leases", "was leased again after its acknowledgement"];
  if (job.unlessRedriven && !(rules.hasRedrives && (deaths > 0 || !hasFullHistory)))
    yield [job.unlessRedriven.check, job.unlessRedriven.what];
  if (Number(job.copyId !== undefined) !== (wasStored ? job.copiesDue : 0))
    yield ["topic-copies", "has the wrong number of copies"];
  if (hasFullHistory && job.followUp !== undefined && countOutcomes(job, "done") === 0)
    yield ["follow-ups", "has a follow-up although it did not succeed"];
  else if (countSuccesses(job) > 0 || (endings === 0 && mustHaveSucceeded(job)))
    yield* checkOutputs(job, rules);
}

function countSuccesses(job: Job): number {
  // An SQS delete reports success whether or not it had an effect, and so does the acknowledgement of a cancelled job.
  const acknowledged = job.cancel === undefined ? job.runs.filter(isAcknowledged) : [];
  return Math.max(
    countOutcomes(job, "done"),
    acknowledged.filter(({ token }) => token !== undefined).length,
    Number(job.followUp !== undefined || acknowledged.length > 0),
  );
}

function mayHaveEnded(job: Job, hasFullHistory: boolean): boolean {
  if (job.deadLetters !== undefined) return true;
  // The cancellation of a dead letter leaves no record in the history of its source.
  if (hasFullHistory) return countOutcomes(job, "dead") > 0 && job.cancel !== undefined;
  return job.cancel !== undefined || job.mayBeReplaced === true || finishers(job).length > 0;
}

function mustHaveSucceeded(job: Job): boolean {
  const hasOtherWay = job.cancel !== undefined || job.deadLetters !== undefined;
  return !hasOtherWay && !job.mayBeReplaced && finishers(job).length > 0;
}

/** Returns the runs whose acknowledgement can have taken effect: that of the last lease, and any SQS delete. */
function finishers({ runs }: Job): Run[] {
  const lastToken = Math.max(...runs.map(({ token }) => token ?? 0));
  const last = runs.findLast(({ token }) => token === lastToken);
  return runs.filter(
    (run) => run.end === "done" && run.isEffective !== false && (run === last || !run.token),
  );
}

function* checkOutputs(job: Job, rules: JobRules): Generator<Problem> {
  const { followUp, result } = job;
  const calls = finishers(job).map((run) => (run.isManaged ? run.call : undefined));
  if (calls.length === 0) {
    yield ["ends-once", "was acknowledged although its last run did not succeed"];
    return;
  }
  if (rules.hasFollowUps && !calls.includes(followUp?.call))
    yield ["follow-ups", "lacks the follow-up of its last run"];
  if (result === undefined || (rules.mayEvict && result.status === "unknown")) return;
  const expected = followUp === undefined ? calls : [followUp.call];
  if (result.status !== "done" || !expected.some((call) => call === result.data))
    yield ["results", "lacks the result of its last run"];
}
