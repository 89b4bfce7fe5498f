/** Connects the client's worker to an application, and runs it until the process is asked to stop. */
import { type JobClient, type JobContext, type Message, Postpone } from "@kqueuey/client";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";
import { type ClusterOptions, withClient } from "../cluster/cluster-command.ts";
import { accessKeyOf } from "../contexts/access-key.ts";
import { targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { whenAborted } from "../process/when-aborted.ts";
import { escapeControls } from "../render/table.ts";
import { type Application, JobFailure, Unavailable } from "./application.ts";
import { CommandApplication } from "./command-application.ts";
import { checkCommand } from "./command-check.ts";
import { HttpApplication } from "./http-application.ts";
import { inheritedEnvironment, traceContext } from "./job-metadata.ts";
import type { JobOutput } from "./job-output.ts";
import { OutageMonitor } from "./outage-monitor.ts";
import { createWorkLog, type WorkLog } from "./work-log.ts";
import { becomeWorker, type WorkerHost } from "./worker-host.ts";

const ATTRIBUTES_MAX = 10;

/** The arguments and options of `kqueuey work`. */
export interface WorkCommandOptions extends ClusterOptions {
  readonly queue: string;
  /** The URL to post to, or the command and its arguments. */
  readonly target: URL | readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  readonly concurrency: number;
  readonly jobTimeout?: number;
  readonly stopTimeout: number;
  readonly visibilityTimeout?: number;
}

interface WorkerDeps {
  readonly client: Required<JobClient>;
  readonly application: Application;
  readonly log: WorkLog;
}

/** Processes jobs, and resolves after the graceful shutdown. */
export async function runWorker(context: CliContext, options: WorkCommandOptions): Promise<void> {
  const log = createWorkLog(context, options.queue, options.json === true);
  const application = openApplication(context, options, log, becomeWorker(context, log));
  const close = (): void => application.close();
  // A second signal exits the process without returning here.
  process.once("exit", close);
  try {
    await withClient(context, options, async (client) => {
      await checkQueue(client, options.queue, context.signal);
      await processJobs(context, { client, application, log }, options);
    });
  } finally {
    process.off("exit", close);
    close();
  }
}

function openApplication(
  context: CliContext,
  options: WorkCommandOptions,
  log: WorkLog,
  host: WorkerHost,
): Application {
  const { target, headers, stopTimeout: stopTimeoutMs } = options;
  const common = { host, jobTimeoutMs: options.jobTimeout, stopping: context.signal };
  if (target instanceof URL) return new HttpApplication(target, { headers, log, ...common });
  if (process.platform === "win32")
    throw new UsageError("commands need process groups, which Windows lacks: use --post");
  const accessKey = accessKeyOf(context, targetOf(context, options));
  const env = inheritedEnvironment(context.env, accessKey?.secret);
  const problem = checkCommand(target, env["PATH"]);
  if (problem !== undefined) throw new UsageError(escapeControls(problem));
  return new CommandApplication(target, { env, stopTimeoutMs, ...common });
}

/** Fails early for a mistyped queue or a wrong access key. The worker itself waits for an unavailable cluster. */
async function checkQueue(client: JobClient, queue: string, signal: AbortSignal): Promise<void> {
  try {
    await client.describeQueue(queue, { signal });
  } catch (error) {
    const { retryable, code } = KQueueyError.from(error);
    if (!retryable && code !== "DEADLINE_EXCEEDED" && !signal.aborted) throw error;
  }
}

async function processJobs(
  context: CliContext,
  { client, application, log }: WorkerDeps,
  options: WorkCommandOptions,
): Promise<void> {
  const { queue, concurrency } = options;
  const { signal: stopping, nowMs } = context;
  const handle = async (message: Message, job: JobContext): Promise<unknown> => {
    try {
      const output = await application.run(message, job.signal);
      monitor.recordJobRan();
      if (output !== undefined) addFollowUps(client, message, job, output);
      return output?.result;
    } catch (error) {
      if (error instanceof JobFailure) monitor.recordJobRan();
      if (!(error instanceof Unavailable)) throw error;
      monitor.recordUnavailable(error.message);
      throw new Postpone({ delayMs: 0 });
    }
  };
  const problem = await Promise.race([application.check(), whenAborted(stopping)]);
  const worker = client.queue(queue).work(handle, {
    concurrency,
    signal: stopping,
    stopTimeoutMs: options.stopTimeout,
    visibilityTimeoutMs: options.visibilityTimeout,
    onError: (error, message) => {
      const { id: messageId, receiveCount: attempt } = message ?? {};
      const job = message === undefined ? "" : `message ${messageId}, attempt ${attempt}: `;
      const text = error instanceof JobFailure ? String(error) : errorMessage(error);
      log("error", `${job}${text}`, { messageId, attempt });
    },
  });
  const monitor = new OutageMonitor({ application, worker, stopping, log, nowMs });
  log("started", `processing ${queue} with ${application.name}, ${concurrency} at a time`);
  if (problem !== undefined) monitor.recordUnavailable(problem);
  await whenAborted(stopping);
  const { running } = worker.stats();
  log("stopping", `stopping; jobs still running: ${running}`, { running });
  await worker.finished;
  const { completed, failed } = worker.stats();
  log("stopped", `stopped: ${completed} completed, ${failed} failed`, { completed, failed });
}

/** A follow-up message continues the job's trace, unless it has its own or has no room for more attributes. */
function addFollowUps(
  client: Required<JobClient>,
  parent: Message,
  job: JobContext,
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
