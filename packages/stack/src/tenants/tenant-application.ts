/**
 * An application whose operators pause, resume, limit and remove tenants while workers run their jobs. Each round takes
 * new tenants. A failed call may still take effect, so it ends its round, and those tenants are not checked again.
 */
import { unfinished } from "@kqueuey/sim";
import type { AppProcess } from "../cluster/app-process.ts";
import { createKey } from "../workload/access-keys.ts";
import { RETRY } from "../workload/managed-worker.ts";
import { runCancelRound } from "./cancel-rounds.ts";
import { GROUP_LIMIT, runLimitRound } from "./limit-rounds.ts";
import { runHoldRound, runPauseRound } from "./pause-rounds.ts";
import { TENANT_PREFIX, type TenantContext } from "./tenant-context.ts";
import type { TenantRound } from "./tenant-plan.ts";

const ROUNDS: Readonly<
  Record<TenantRound, (context: TenantContext, round: number) => Promise<void>>
> = {
  pause: runPauseRound,
  hold: runHoldRound,
  cancel: runCancelRound,
  limits: runLimitRound,
};

const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
/** A job dies only if its handler says so. */
const ATTEMPTS = 1_000;
const LEASE_MS = 2_000;
const WORKERS = 2;
const WORK_OPTIONS = { concurrency: 2, prefetch: 4, onError: () => undefined };
const ROUND_PAUSE_MS_MAX = 1_500;
const DRAIN_MS = 120_000;

/** Runs the application. */
export class TenantApplication {
  readonly #context: TenantContext;
  readonly #workers: AppProcess[] = [];

  constructor(context: TenantContext) {
    this.#context = context;
  }

  /** Creates the queues and the access keys, and starts the workers. The cluster must be healthy. */
  async start(): Promise<void> {
    const context = this.#context;
    const { stack, plan, freeQueue, limitedQueue } = context;
    const keyOf = async (name: string, ...rights: string[]) =>
      stack.adminKey &&
      (await createKey(
        stack,
        name,
        rights.map((right) => `${right}:${TENANT_PREFIX}*`),
      ));
    context.accessKey = await keyOf("tenant_operator", "manage", "send", "receive");
    const accessKey = await keyOf("tenant_worker", "receive");
    const attributes = {
      visibilityTimeoutMs: LEASE_MS,
      attempts: ATTEMPTS,
      retry: RETRY,
      partitions: plan.partitions[0] ?? 1,
      ...(plan.isFifo && { fifo: FIFO }),
    };
    const { client } = context.operator("administrator");
    await client.createQueue(freeQueue, { attributes });
    await client.createQueue(limitedQueue, {
      attributes: { ...attributes, groupLimit: GROUP_LIMIT },
    });
    for (let i = 0; i < WORKERS; i++) {
      const app = stack.spawn(`tenant-worker-${i}`);
      const worker = app.client(accessKey && { accessKey });
      for (const queue of i === 0 ? [freeQueue, limitedQueue] : [freeQueue])
        worker.queue(queue).work((message) => context.jobs.handle(app, message), WORK_OPTIONS);
      this.#workers.push(app);
    }
  }

  /** Repeats each kind of round until `isRunning` returns false. */
  async run(isRunning: () => boolean): Promise<void> {
    const context = this.#context;
    const { stack, random, plan } = context;
    context.isRunning = isRunning;
    const repeat = async (kind: TenantRound): Promise<void> => {
      for (let round = 0; round === 0 || isRunning(); round++) {
        await stack.sleep(random.between(1, ROUND_PAUSE_MS_MAX));
        await context.attempt(ROUNDS[kind](context, round));
      }
    };
    await Promise.all(plan.rounds.map(repeat));
    await Promise.all(context.repartitions);
  }

  /** Waits until every due job has finished, and stops. The faults and the rounds must have ended. */
  async drain(): Promise<void> {
    const context = this.#context;
    const { stack, jobs } = context;
    await context.attempt(this.#sendToResumedTenants());
    await stack.until(() => jobs.unfinished.length === 0, DRAIN_MS);
    await context.attempt(this.#reportUnfinishedJobs());
    for (const worker of this.#workers) worker.kill();
    for (const { client } of context.operators) await client.close();
  }

  /** A hold that a late copy or a new leader has brought back would stop these jobs. */
  async #sendToResumedTenants(): Promise<void> {
    const context = this.#context;
    for (const name of [context.freeQueue, context.limitedQueue]) {
      const probes = context.resumed.flatMap(({ queue, groupId }) =>
        queue === name ? context.jobs.create(2, queue, groupId) : [],
      );
      await context.send(context.operator("administrator"), probes);
      for (const job of probes) job.isDue = true;
    }
  }

  /** A job that is still stored has been kept from running, and any other has been cancelled by mistake. */
  async #reportUnfinishedJobs(): Promise<void> {
    const context = this.#context;
    const { jobs, findings } = context;
    for (const { body, queue, groupId = "no group" } of jobs.unfinished) {
      const stored = (await context.peek(context.operator("administrator"), queue)).get(body);
      const job = `job ${body} of ${groupId} in ${queue}`;
      if (stored === undefined) findings.report("cancelled-groups", `${job} is gone without a run`);
      else findings.report("resumed-groups", unfinished(`${job} is still ${stored.state}`));
    }
  }
}
