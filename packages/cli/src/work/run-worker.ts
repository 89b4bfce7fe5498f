/** Connects the client's worker to an application, and runs it until the process is asked to stop. */
import {
  type BatchHandler,
  batchHandler,
  type ClusterClient,
  type MessageHandler,
  type WorkerHandle,
  type WorkerStats,
} from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";
import { type ClusterOptions, withClient } from "../cluster/cluster-command.ts";
import { accessKeyOf } from "../contexts/access-key.ts";
import { targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { CommandExit, EXIT_CODE } from "../errors/exit-code.ts";
import { whenAborted } from "../process/when-aborted.ts";
import { escapeControls } from "../render/table.ts";
import type { Application, BatchApplication } from "./application.ts";
import { APPLICATION_CRASHES } from "./broken-connections.ts";
import { CommandApplication } from "./command-application.ts";
import { checkCommand } from "./command-check.ts";
import { HttpApplication } from "./http-application.ts";
import { describeError, JobHandlers } from "./job-handlers.ts";
import { inheritedEnvironment } from "./job-metadata.ts";
import { EmulatorApplication } from "./lambda/emulator-application.ts";
import { runLambdaBatch } from "./lambda/lambda-batch.ts";
import { LeaseObserver } from "./lambda/lease-observer.ts";
import { RuntimeApplication } from "./lambda/runtime-application.ts";
import { OutageMonitor } from "./outage-monitor.ts";
import { createWorkLog, type WorkLog } from "./work-log.ts";
import { becomeWorker, defaultStopTimeoutMs, type WorkerHost } from "./worker-host.ts";

const SHARED_TMP_WARNING =
  "warning: each runtime has its own TMPDIR, but unlike in Lambda they all share /tmp: " +
  "if the handler uses fixed paths under /tmp, pass --concurrency 1";

/** An internal option of the worker. The handlers always take their signal, but an abort never makes them return. */
const RETURNS_ONLY_WHEN_DONE = { [Symbol.for("@kqueuey/client/returnsOnlyWhenDone")]: true };

/** The arguments and options of `kqueuey work`. */
export interface WorkCommandOptions extends ClusterOptions {
  readonly queue: string;
  /** The URL to post to, or the command and its arguments. */
  readonly target: URL | readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  readonly concurrency: number;
  /** The maximum number of jobs in a batch, or undefined for single jobs. */
  readonly batch?: number | undefined;
  readonly batchWait?: number;
  readonly lambda?: boolean;
  readonly jobTimeout?: number;
  readonly stopTimeout?: number;
  readonly visibilityTimeout?: number;
}

/** A Lambda runtime takes only batches. */
type AnyApplication = BatchApplication | (Application & BatchApplication);

interface WorkerDeps {
  readonly client: ClusterClient;
  readonly application: AnyApplication;
  readonly log: WorkLog;
  readonly host: WorkerHost;
  readonly stopTimeoutMs: number;
}

/** Processes jobs, and resolves after the graceful shutdown. */
export async function runWorker(context: CliContext, options: WorkCommandOptions): Promise<void> {
  const log = createWorkLog(context, options.queue, options.json === true);
  const stopTimeoutMs = options.stopTimeout ?? defaultStopTimeoutMs(context.env);
  const deps = { log, stopTimeoutMs, host: becomeWorker(context, log) };
  const application = openApplication(context, options, deps);
  const close = (): void => application.close();
  void whenAborted(deps.host.forced).then(close);
  // A second signal may exit the process without returning here.
  process.once("exit", close);
  try {
    await withClient(context, options, async (client) => {
      await checkQueue(client, options.queue, context.signal);
      await processJobs(context, { client, application, ...deps }, options);
    });
  } finally {
    process.off("exit", close);
    close();
  }
}

function openApplication(
  context: CliContext,
  options: WorkCommandOptions,
  { log, host, stopTimeoutMs }: Omit<WorkerDeps, "client" | "application">,
): AnyApplication {
  const { target, headers } = options;
  const common = { jobTimeoutMs: options.jobTimeout, stopping: context.signal };
  if (target instanceof URL && options.lambda === true) {
    const http = new HttpApplication(target, { headers, log, ...common, jobTimeoutMs: undefined });
    return new EmulatorApplication(http, { log, ...common });
  }
  if (target instanceof URL) return new HttpApplication(target, { headers, log, ...common });
  if (process.platform === "win32")
    throw new UsageError(
      "commands need process groups, which Windows lacks: use --post, or run the worker in WSL",
    );
  const accessKey = accessKeyOf(context, targetOf(context, options));
  const env = inheritedEnvironment(context.env, accessKey?.secret);
  const problem = checkCommand(target, env["PATH"]);
  if (problem !== undefined) throw new UsageError(escapeControls(problem));
  const settings = { env, host, stopTimeoutMs, ...common };
  return options.lambda === true
    ? new RuntimeApplication(target, { queue: options.queue, ...settings })
    : new CommandApplication(target, settings);
}

/** Fails early for a mistyped queue or a wrong access key. The worker itself waits for an unavailable cluster. */
async function checkQueue(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<void> {
  try {
    await client.describeQueue(queue, { signal });
  } catch (error) {
    const { retryable, code } = KQueueyError.from(error);
    if (!retryable && code !== "DEADLINE_EXCEEDED" && !signal.aborted) throw error;
  }
}

async function processJobs(
  context: CliContext,
  { client, application, log, host, stopTimeoutMs }: WorkerDeps,
  options: WorkCommandOptions,
): Promise<void> {
  const { queue, concurrency, batch } = options;
  const { signal: stopping, nowMs } = context;
  const controls = { pause: () => worker.pause(), resume: () => worker.resume() };
  const monitor = new OutageMonitor({ application, worker: controls, stopping, log, nowMs });
  const handlers = new JobHandlers({
    client,
    queue,
    monitor,
    log,
    nowMs,
    stopping,
    forced: host.forced,
  });
  const handle = chooseHandler(context, { client, application }, handlers, options);
  const problem = await Promise.race([application.check(), whenAborted(stopping)]);
  const worker: WorkerHandle = client.queue(queue).work(handle, {
    concurrency,
    signal: stopping,
    ...RETURNS_ONLY_WHEN_DONE,
    stopTimeoutMs,
    visibilityTimeoutMs: options.visibilityTimeout,
    onError: (error, message) => {
      const { id: messageId, attempt } = message ?? {};
      const job = message === undefined ? "" : `message ${messageId}, attempt ${attempt}: `;
      log("error", `${job}${describeError(error)}`, { messageId, attempt });
    },
    ...{ [APPLICATION_CRASHES]: application.crashes },
  });
  const unit = batch === undefined ? "" : ` in batches of up to ${batch}`;
  log("started", `processing ${queue} with ${application.name}${unit}, ${concurrency} at a time`);
  if (application instanceof RuntimeApplication && concurrency > 1)
    log("shared_tmp", SHARED_TMP_WARNING);
  if (problem !== undefined) monitor.recordUnavailable(problem);
  await whenAborted(stopping);
  const { running } = worker.stats();
  log("stopping", `stopping; jobs still running: ${running}`, { running });
  await worker.finished;
  reportStop(worker.stats(), log);
}

/** A job is reported as completed only if the cluster has responded to its acknowledgement. */
function reportStop(
  { completed: succeeded, failed, unconfirmed = 0 }: WorkerStats,
  log: WorkLog,
): void {
  const completed = succeeded - unconfirmed;
  const text = `stopped: ${completed} completed, ${failed} failed`;
  if (unconfirmed === 0) {
    log("stopped", text, { completed, failed });
    return;
  }
  const problem = `${unconfirmed} succeeded without a confirmed acknowledgement and may run again`;
  log("stopped", `${text}, ${problem}`, { completed, failed, unconfirmed });
  throw new CommandExit(EXIT_CODE.unavailable);
}

function chooseHandler(
  { env }: CliContext,
  { client, application }: Pick<WorkerDeps, "client" | "application">,
  handlers: JobHandlers,
  options: WorkCommandOptions,
): MessageHandler {
  if (options.batch === undefined && "run" in application)
    return (message, job) => handlers.runJob(application, message, job);
  const sizes = { maxMessages: options.batch, maxWaitMs: options.batchWait };
  if (options.lambda !== true)
    return batchHandler(
      (messages, batch) => handlers.runBatch(application, messages, batch),
      sizes,
    );
  const leases = new LeaseObserver({ client, nowMs: () => performance.now() });
  const handle: BatchHandler = (messages, batch) =>
    handlers.superviseBatch(messages, batch, () =>
      runLambdaBatch({ application, leases, env }, messages, batch),
    );
  return batchHandler(leases.attachTo(handle), sizes);
}
