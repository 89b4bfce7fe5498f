/**
 * Runs jobs in the client's worker. A run's follow-up and result name its call, so that the checks can trace them.
 *
 * The handlers are as careless as real ones. They overwrite their messages, acknowledge some of them themselves
 * together with their follow-ups, return early after an abort, and leave work running when a batch fails.
 */
import { must } from "@kqueuey/base";
import {
  type BatchContext,
  type BatchHandler,
  batchHandler,
  DeadLetter,
  KQueueyError,
  type Message,
  type MessageContext,
  type MessageHandler,
  Postpone,
  type WorkerHandle,
} from "@kqueuey/client";
import type { Run } from "../checks/job.ts";
import { endRuns, type Started, startRuns, workMsOf } from "./job-runs.ts";
import type { Application } from "./ports.ts";
import type { WorkloadContext } from "./workload-context.ts";

/** The backoff of the queue or, if that has no retry policy, of the worker. */
export const RETRY = { initialMs: 50, maxMs: 400 } as const;
const FAILURE = new Error("this attempt is meant to fail");
const FATAL_FAILURE = new DeadLetter("this job is meant to fail");

/** What a handler does about an abort. One that `finishes` takes its signal, and one that `ignores` it does not. */
export const REACTIONS = ["returns", "ignores", "throws", "finishes"] as const;

/** The signal of a call, and the context of each of its jobs. */
type CallContext = Pick<BatchContext, "signal" | "job">;

/** Starts a worker with a handler for single messages or for batches. */
export function startManagedWorker(
  context: WorkloadContext,
  worker: string,
  app: Application,
  isBatch: boolean,
): WorkerHandle {
  const { plan, findings } = context;
  /** The messages whose leases the worker has reported as lost. A handler that ignores its signal learns it only so. */
  const lost = new WeakSet<Message>();
  const perform = async (messages: Message[], from: CallContext): Promise<Started<Message>[]> => {
    const reaction = must(REACTIONS[context.calls % REACTIONS.length], "a reaction");
    const signal = reaction === "ignores" ? undefined : from.signal;
    let started = startRuns(context, { worker, isManaged: true }, messages, (message) => {
      const ageMs = ageMsOf(context, message);
      return () => !(signal?.aborted ?? lost.has(message)) && message.remainingMs() > ageMs;
    });
    findings.add(messages.length > 1 ? "batchHandlers" : "singleHandlers");
    for (const message of messages) overwrite(message);
    const workMs = workMsOf(started);
    if (workMs > 0) await app.sleep(workMs);
    if (started.length > 1) started = await acknowledgeFirst(context, started, from);
    if (messages.some((message) => lost.has(message)))
      for (const { run } of started) run.hadLostLease = true;
    const gaveUp = signal?.aborted === true && reaction !== "finishes";
    const hasBadJob = started.some(({ run }) => run.job.behaviour === "bad");
    const splits = hasBadJob && messages.length > 1 && context.has("splitBatches");
    if (splits) recordSplit(context, started, from.signal);
    endRuns(context, started, gaveUp ? "aborted" : splits ? "skipped" : undefined);
    if (gaveUp && reaction === "returns" && !splits) {
      findings.add("earlyReturns");
      return [];
    }
    if (gaveUp || splits) throw FAILURE;
    return started;
  };
  const single: MessageHandler = async (message, job) => {
    const [started] = await perform([message], callContextOf(job));
    if (started === undefined) return undefined;
    if (started.run.end !== "done") throw errorOf(context, started.run);
    if (!acknowledgesItself(started.run)) return produceOutputs(context, started.run, job);
    await acknowledge(context, started, job);
    return undefined;
  };
  const batch: BatchHandler = async (messages, marks) => {
    for (const { run, message } of await perform(messages, marks)) {
      if (run.end === "done")
        marks.setResult(message, produceOutputs(context, run, marks.job(message)));
      else if (run.end !== "skipped") marks.fail(message, errorOf(context, run));
      if (run.end === "failed" && messages.length > 1) run.wasAborted = () => marks.signal.aborted;
    }
  };
  const batchOptions = { maxMessages: 8, maxWaitMs: plan.seed % 2 === 0 ? 0 : 50 };
  const capacity = plan.concurrency * (isBatch ? batchOptions.maxMessages : 1);
  context.ledger.attempts?.addWorker(worker, capacity);
  return app.client
    .queue(context.names.queue)
    .work(isBatch ? batchHandler(batch, batchOptions) : single, {
      concurrency: plan.concurrency,
      ...(!context.has("retryPolicy") && { retry: RETRY }),
      onError: (error, message) => {
        if (message && KQueueyError.is(error) && error.code === "RECEIPT_STALE") lost.add(message);
        const isEarlyReturn = String(error).includes("returned after its signal was aborted");
        if (error !== FAILURE && error !== FATAL_FAILURE && !isEarlyReturn)
          context.failed(worker, error, ["RECEIPT_STALE"]);
      },
    });
}

// The history stores stack traces, whose paths would make a simulated run depend on the location of the code.
for (const error of [FAILURE, FATAL_FAILURE]) error.stack = error.message;

function overwrite({ body, attributes }: Message): void {
  body.fill(0);
  Object.assign(attributes, { number: "overwritten" });
}

/** The signal is read only on demand, because reading it changes what the worker does after an abort. */
function callContextOf(job: MessageContext): CallContext {
  return {
    get signal() {
      return job.signal;
    },
    job: () => job,
  };
}

/** Lets some calls acknowledge their first job before the others have ended. Returns the runs that have not ended. */
async function acknowledgeFirst(
  context: WorkloadContext,
  started: Started<Message>[],
  from: CallContext,
): Promise<Started<Message>[]> {
  const [first, ...others] = started;
  if (first === undefined || !acknowledgesItself(first.run)) return started;
  endRuns(context, [first]);
  await acknowledge(context, first, from.job(first.message));
  return others;
}

/** A job whose sender waits for the result is never acknowledged early, because its call would reject. */
function acknowledgesItself({ call, job }: Run): boolean {
  return call % 3 === 0 && job.behaviour === "good" && !job.keepsResult;
}

/** Adds the follow-up and then calls `ack`, which must store it. */
async function acknowledge(
  context: WorkloadContext,
  { run, message }: Started<Message>,
  job: MessageContext,
): Promise<void> {
  produceOutputs(context, run, job);
  context.findings.add("ownAcknowledgements");
  run.isEffective = await context.attempt(run.worker, message.ack());
}

/** Records that a call throws while its work continues, and what the repeats of its jobs must obey. */
function recordSplit(
  { findings, rules, ports }: WorkloadContext,
  started: readonly Started[],
  signal: AbortSignal,
): void {
  findings.add("splitBatches");
  // A real cluster may run an earlier release, and a redrive removes the cap.
  const keepsCaps = ports.leases !== undefined && !rules.mayEvict && !rules.hasRedrives;
  for (const { run } of started) {
    run.leftoverWork = signal;
    if (keepsCaps && !signal.aborted) run.batchCap = Math.ceil(run.batchSize / 2);
  }
}

/** Returns how long ago the node sent a message. A client overestimates a lease if the response was late. */
function ageMsOf({ ports }: WorkloadContext, { id, fencingToken }: Message): number {
  const lease = ports.leases?.leasesOf(id).find(({ token }) => token === fencingToken);
  return lease === undefined ? 0 : ports.nowMs() - lease.sentMs;
}

function errorOf({ plan }: WorkloadContext, { job, end }: Run): Error {
  if (end === "postponed") return new Postpone({ delayMs: plan.delayMs });
  return job.behaviour === "fatal" ? FATAL_FAILURE : FAILURE;
}

/** Adds the follow-up, and returns the result. */
function produceOutputs(
  { rules, names }: WorkloadContext,
  { job, call }: Run,
  to: MessageContext,
): number {
  if (rules.hasFollowUps)
    to.send(names.outputs, { body: `${job.number} follows call ${call}`, groupId: job.group });
  return call;
}
