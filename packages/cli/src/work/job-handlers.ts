/** The handlers that pass jobs and batches to an application, and report their outcomes to the client's worker. */
import {
  type BatchContext,
  type ClusterClient,
  type Message,
  type MessageContext,
  Postpone,
} from "@kqueuey/client";
import { errorMessage } from "@kqueuey/contract";
import {
  type Application,
  type BatchApplication,
  isTimeout,
  JobFailure,
  Unavailable,
} from "./application.ts";
import { decodeOutcomes, encodeBatch } from "./batch-format.ts";
import { BrokenConnection } from "./http-endpoint.ts";
import { traceContext } from "./job-metadata.ts";
import type { JobOutput } from "./job-output.ts";
import type { OutageMonitor } from "./outage-monitor.ts";
import type { WorkLog } from "./work-log.ts";

const ATTRIBUTES_MAX = 10;
/** An application usually has the same flaw in every response, so warnings are logged only this often. */
const WARNING_INTERVAL_MS = 60_000;
/** The parts of a failed batch fail in quick succession, so splits are logged only this often. */
const SPLIT_LOG_INTERVAL_MS = 5_000;

interface JobHandlersDeps {
  readonly client: ClusterClient;
  readonly queue: string;
  readonly monitor: OutageMonitor;
  /** Aborted when the graceful shutdown begins. */
  readonly stopping: AbortSignal;
  /** Aborted when a second signal cuts the shutdown short. */
  readonly forced: AbortSignal;
  readonly log: WorkLog;
  nowMs(): number;
}

/** The handlers of one worker. */
export class JobHandlers {
  readonly #deps: JobHandlersDeps;
  #splitLoggedMs = Number.NEGATIVE_INFINITY;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: JobHandlersDeps) {
    this.#deps = deps;
  }

  /** Runs one job, and resolves to its result. */
  async runJob(application: Application, message: Message, job: MessageContext): Promise<unknown> {
    try {
      const output = await application.run(message, job.signal);
      this.#deps.monitor.recordJobRan();
      if (output !== undefined) this.#applyOutput(message, job, output);
      return output?.result;
    } catch (error) {
      throw this.#recordError(error, job.signal);
    }
  }

  /** Runs one batch in KQueuey's own format. */
  runBatch(
    application: BatchApplication,
    messages: readonly Message[],
    batch: BatchContext,
  ): Promise<void> {
    return this.superviseBatch(messages, batch, async () => {
      const input = { queue: this.#deps.queue, messages, body: encodeBatch(messages) };
      const response = await application.runBatch(input, batch.signal);
      const outcomes = decodeOutcomes(response, new Set(messages.map(({ id }) => id)));
      for (const message of messages) {
        const outcome = outcomes.get(message.id);
        if (outcome instanceof Error) batch.fail(message, outcome);
        else if (outcome !== undefined) this.#completeInBatch(message, batch, outcome);
      }
    });
  }

  /** Calls `run`, which passes a batch to the application in any format, and handles a failure of the whole batch. */
  async superviseBatch(
    messages: readonly Message[],
    batch: BatchContext,
    run: () => Promise<void>,
  ): Promise<void> {
    try {
      await run();
      this.#deps.monitor.recordJobRan();
    } catch (thrown) {
      const error = this.#recordError(thrown, batch.signal);
      const isCutShort = batch.signal.aborted || error === this.#deps.stopping.reason;
      if (error instanceof Postpone || isCutShort || messages.length === 1) throw error;
      const nowMs = this.#deps.nowMs();
      if (nowMs - this.#splitLoggedMs >= SPLIT_LOG_INTERVAL_MS) {
        this.#splitLoggedMs = nowMs;
        const jobs = messages.length;
        const text = `a batch of ${jobs} jobs failed, so it is split without using attempts`;
        this.#deps.log("split", `${text}: ${describeError(error)}`, { jobs });
      }
      // Halving the batch would repeat a timeout or a crash of the server at every step.
      if (!isTimeout(error) && !(error instanceof BrokenConnection)) throw error;
      for (const message of messages) batch.retryAlone(message, error);
    }
  }

  /** Tells the outage monitor about an application's error, and returns the error for the worker. */
  #recordError(error: unknown, signal: AbortSignal): unknown {
    const { monitor, stopping, forced } = this.#deps;
    const isUnavailable = error instanceof Unavailable;
    // The worker recognises the reason of its own signal, and returns the job as interrupted.
    if (stopping.aborted && (isUnavailable || forced.aborted || signal.aborted))
      return stopping.reason;
    if (isUnavailable) {
      monitor.recordUnavailable(error.message);
      return new Postpone({ delayMs: 0 });
    }
    if (error instanceof JobFailure) monitor.recordJobRan();
    return error;
  }

  /** An invalid follow-up message fails only its own job. */
  #completeInBatch(message: Message, batch: BatchContext, output: JobOutput): void {
    try {
      this.#applyOutput(message, batch.job(message), output);
      batch.setResult(message, output.result);
    } catch (error) {
      batch.fail(message, error);
    }
  }

  #applyOutput(message: Message, job: MessageContext, output: JobOutput): void {
    const { client, log, nowMs } = this.#deps;
    if (output.warning !== undefined && nowMs() - this.#warnedMs >= WARNING_INTERVAL_MS) {
      this.#warnedMs = nowMs();
      log("ignored", `message ${message.id}: ${output.warning}`, { messageId: message.id });
    }
    addFollowUps(client, message, job, output);
  }
}

/** Describes an error for the log output. */
export function describeError(error: unknown): string {
  return error instanceof JobFailure ? String(error) : errorMessage(error);
}

/** A follow-up message continues the job's trace, unless it has its own or has no room for more attributes. */
function addFollowUps(
  client: ClusterClient,
  parent: Message,
  job: MessageContext,
  { followUps }: JobOutput,
): void {
  const trace = Object.fromEntries(traceContext(parent));
  for (const { kind, name, message } of followUps) {
    const attributes = { ...trace, ...message.attributes };
    const isTraced =
      message.attributes?.["traceparent"] === undefined &&
      Object.keys(attributes).length <= ATTRIBUTES_MAX;
    const followUp = isTraced ? { ...message, attributes } : message;
    if (kind === "topic") job.send(client.topic(name), followUp);
    else job.send(name, followUp);
  }
}
