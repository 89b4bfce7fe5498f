/** Adapts `kqueuey work` to the terminal, container or supervisor in which it runs. */
import { setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import type { CliContext } from "../environment.ts";
import { openStandardOutputs, type StandardOutputs } from "../process/buffered-output.ts";
import type { Environment } from "./job-metadata.ts";
import type { WorkLog } from "./work-log.ts";

const STOP_TIMEOUT_MS = 30_000;
/** `docker stop` sends SIGKILL after ten seconds, and the worker must have returned its jobs by then. */
const DOCKER_STOP_TIMEOUT_MS = 9_000;
const CONTAINER_FILES = ["/.dockerenv", "/run/.containerenv"];
/** Kubernetes and Amazon ECS wait for 30 seconds, even if they use Docker. */
const ORCHESTRATOR_VARIABLES = ["KUBERNETES_SERVICE_HOST", "ECS_CONTAINER_METADATA_URI_V4"];

/** The output streams and signals of a worker's process. */
export interface WorkerHost extends StandardOutputs {
  /** Aborted when the user asks again to stop. The worker then has a few seconds to return its running jobs. */
  readonly forced: AbortSignal;
}

/** Takes over the output streams and signals of the process. */
export function becomeWorker(context: CliContext, log: WorkLog): WorkerHost {
  const outputs = openStandardOutputs((text) => log("output_dropped", text));
  const forced = new AbortController();
  // Every running job may listen to these signals.
  setMaxListeners(0, forced.signal, context.signal);
  context.becomeService(() => undefined, {
    err: (text) => outputs.stderr.write(Buffer.from(text)),
    flushed: () => Promise.all([outputs.stdout.flushed, outputs.stderr.flushed]),
    forceStop: () => forced.abort(),
    suspendIgnored: () =>
      log(
        "suspend_ignored",
        "Ctrl-Z is ignored, because a suspended worker would lose its leases: stop it with Ctrl-C",
      ),
  });
  return { forced: forced.signal, ...outputs };
}

/** Returns the default of `--stop-timeout`, which fits into the default grace period of the platform. */
export function defaultStopTimeoutMs(
  env: Environment,
  exists: (path: string) => boolean = existsSync,
): number {
  const isOrchestrated = ORCHESTRATOR_VARIABLES.some((name) => env[name] !== undefined);
  return !isOrchestrated && CONTAINER_FILES.some((path) => exists(path))
    ? DOCKER_STOP_TIMEOUT_MS
    : STOP_TIMEOUT_MS;
}
