/**
 * Lists the workers and the jobs in flight as an operator would, and compares them with the running handlers. A handler
 * counts only if its lease was certainly valid before and after the calls. An unknown holder is always allowed.
 */
import type { ClusterClient } from "@kqueuey/client";
import { describeJob, type Run } from "../checks/job.ts";
import type { WorkloadContext } from "./workload-context.ts";

const SAMPLE_EVERY_MS = 10;
const PAUSE_MS = 200;

/** Checks until the workload starts to drain. It requires each process to have its own name, as simulated ones do. */
export async function checkHolders(context: WorkloadContext, client: ClusterClient): Promise<void> {
  while (context.phase === "running") {
    const runs = context.handlers.withLease();
    if (runs.length > 0) await compare(context, client, runs);
    await context.ports.sleep(runs.length > 0 ? PAUSE_MS : SAMPLE_EVERY_MS);
  }
}

async function compare(
  context: WorkloadContext,
  client: ClusterClient,
  runs: readonly Run[],
): Promise<void> {
  const { findings, names } = context;
  const options = { state: "in_flight", limit: 100, bodyBytes: 0 } as const;
  const [page, list] = await Promise.all([
    context.attempt("a peek", client.peekMessages(names.queue, options)),
    context.attempt("listing the workers", client.listWorkers(names.queue)),
  ]);
  const holders = [
    ...(page?.messages ?? []).map(({ id, heldBy }) => ({ id, name: heldBy?.worker })),
    ...(list?.workers ?? []).map(({ name, oldestJob }) => ({ id: oldestJob?.messageId, name })),
  ];
  for (const { job, worker, token } of runs.filter((run) => run.hasLease?.())) {
    for (const { id, name } of holders) {
      if (id !== job.messageId || name === undefined) continue;
      findings.add("namedHolders");
      // An SQS consumer has no fencing token, and no address in a simulation, so it is listed by its access key.
      if (token === undefined ? !name.startsWith("worker-") : name === worker) continue;
      findings.report("holders", `${name} is shown with a job of ${worker}: ${describeJob(job)}`);
    }
  }
}
