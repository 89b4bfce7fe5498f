/** Runs jobs in the client's worker. A run's follow-up and result name its call, so that the checks can trace them. */
import {
  type BatchHandler,
  batchHandler,
  DeadLetter,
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

/** Starts a worker with a handler for single messages or for batches. */
export function startManagedWorker(
  context: WorkloadContext,
  worker: string,
  app: Application,
  isBatch: boolean,
): WorkerHandle {
  const { plan, findings } = context;
  const perform = async (messages: Message[], signal: AbortSignal): Promise<Started<Message>[]> => {
    const started = startRuns(context, { worker, isManaged: true }, messages, (message) => {
      const ageMs = ageMsOf(context, message);
      return () => !signal.aborted && message.remainingMs() > ageMs;
    });
    findings.add(messages.length > 1 ? "batchHandlers" : "singleHandlers");
    const workMs = workMsOf(started);
    if (workMs > 0) await app.sleep(workMs);
    // Every other call ignores its signal, as careless handlers do.
    const gaveUp = signal.aborted && started.some(({ run }) => run.call % 2 === 0);
    const hasBadJob = started.some(({ run }) => run.job.behaviour === "bad");
    const splits = hasBadJob && started.length > 1 && context.has("splitBatches");
    if (splits) findings.add("splitBatches");
    if (gaveUp || splits) {
      endRuns(context, started, gaveUp ? "aborted" : "skipped");
      throw FAILURE;
    }
    endRuns(context, started);
    return started;
  };
  const single: MessageHandler = async (message, job) => {
    const [started] = await perform([message], job.signal);
    if (started && started.run.end !== "done") throw errorOf(context, started.run);
    return started && produceOutputs(context, started.run, job);
  };
  const batch: BatchHandler = async (messages, marks) => {
    for (const { run, message } of await perform(messages, marks.signal)) {
      if (run.end === "done")
        marks.setResult(message, produceOutputs(context, run, marks.job(message)));
      else if (run.end !== "skipped") marks.fail(message, errorOf(context, run));
    }
  };
  const batchOptions = { maxMessages: 8, maxWaitMs: plan.seed % 2 === 0 ? 0 : 50 };
  return app.client
    .queue(context.names.queue)
    .work(isBatch ? batchHandler(batch, batchOptions) : single, {
      concurrency: plan.concurrency,
      ...(!context.has("retryPolicy") && { retry: RETRY }),
      onError: (error) => {
        if (error !== FAILURE && error !== FATAL_FAILURE)
          context.failed(worker, error, ["RECEIPT_STALE"]);
      },
    });
}

// The history stores stack traces, whose paths would make a simulated run depend on the location of the code.
for (const error of [FAILURE, FATAL_FAILURE]) error.stack = error.message;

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
