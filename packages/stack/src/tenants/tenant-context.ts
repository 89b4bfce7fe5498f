/** The state that the rounds of the tenant application share, and the faults that they aim at their own calls. */
import type { Prng } from "@kqueuey/base";
import type { AccessKey, ClusterClient, MessageOptions, PeekedMessage } from "@kqueuey/client";
import { stream } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { codeOf, TRANSIENT } from "../workload/workload-context.ts";
import { type TenantJob, TenantJobs } from "./tenant-jobs.ts";
import type { TenantFeature, TenantPlan } from "./tenant-plan.ts";

/** An application process with its client. Each has one call in flight, so a fault can be aimed at that call. */
export interface Operator {
  readonly name: string;
  readonly client: ClusterClient;
}

/** The start of the names of the application's queues. */
export const TENANT_PREFIX = "tenants";

/** The delay before a call is retried after a lost response. Partitions or leaders can change during it. */
const RETRY_AFTER_MS = 300;
const CRASH_MS = 400;
const START_WAIT_MS = 500;
const PEEK_LIMIT = 100;
/** The log entry of a batch must fit the smallest WAL segments. */
const BATCH_SIZE = 100;

/** The shared state of one run. */
export class TenantContext {
  readonly stack: StackCluster;
  readonly plan: TenantPlan;
  readonly findings: Findings;
  readonly random: Prng;
  readonly jobs: TenantJobs;
  /** The queue without limits, from which workers prefetch. */
  readonly freeQueue: string;
  /** The queue with group limits, whose partitions are divided by group. */
  readonly limitedQueue: string;
  /** The tenants whose resume has been confirmed. Nothing restricts them afterwards. */
  readonly resumed: { readonly queue: string; readonly groupId: string }[] = [];
  readonly operators: Operator[] = [];
  /** The changes of partitions that have begun. */
  readonly repartitions: Promise<unknown>[] = [];
  accessKey: AccessKey | undefined;
  /** Whether the faults of the run may still happen. */
  isRunning: () => boolean = () => false;
  readonly #nextPartitions: ReadonlyMap<string, number[]>;
  #tenants = 0;

  constructor(stack: StackCluster, plan: TenantPlan, findings: Findings, seed: number) {
    this.stack = stack;
    this.plan = plan;
    this.findings = findings;
    this.random = stream(seed, "tenants");
    this.jobs = new TenantJobs(findings);
    const suffix = plan.isFifo ? ".fifo" : "";
    this.freeQueue = `${TENANT_PREFIX}-free${suffix}`;
    this.limitedQueue = `${TENANT_PREFIX}-limited${suffix}`;
    this.#nextPartitions = new Map(
      [this.freeQueue, this.limitedQueue].map((queue) => [queue, plan.partitions.slice(1)]),
    );
  }

  /** Returns the operator with this role, and starts its process at the first call. */
  operator(role: string): Operator {
    const { stack, accessKey, operators } = this;
    const name = `tenant-${role}`;
    const known = operators.find((each) => each.name === name);
    if (known !== undefined) return known;
    const operator = { name, client: stack.spawn(name).client(accessKey && { accessKey }) };
    operators.push(operator);
    return operator;
  }

  /** Returns a group id that no earlier round has used, so that a late call of that round cannot affect it. */
  newTenant(): string {
    return `t${++this.#tenants}`;
  }

  /** Counts a feature whose effect has been checked. */
  count(feature: TenantFeature): void {
    this.findings.add(feature);
  }

  /** Sends jobs in their order. */
  async send(
    { client }: Operator,
    jobs: readonly TenantJob[],
    options: MessageOptions = {},
  ): Promise<void> {
    for (let at = 0; at < jobs.length; at += BATCH_SIZE) {
      const batch = jobs.slice(at, at + BATCH_SIZE);
      await client.queue(batch[0]?.queue ?? "").sendBatch(
        batch.map(({ body, groupId }) => ({
          body,
          ...(groupId !== undefined && { groupId }),
          ...options,
        })),
      );
    }
  }

  /** Usually waits until a worker has started one of these jobs, so that the next call meets jobs in flight. */
  async mostlyAwaitStart(jobs: readonly TenantJob[]): Promise<void> {
    if (jobs.length > 0 && this.random.chance(4, 5))
      await this.stack.until(() => jobs.some(({ hasStarted }) => hasStarted), START_WAIT_MS);
  }

  /** Resumes a tenant, whose jobs must then finish. */
  async resume(operator: Operator, queue: string, groupId: string): Promise<void> {
    const { jobs } = this;
    for (const job of jobs.all) if (job.groupId === groupId) job.ban = undefined;
    this.disturb(operator, queue, "resumeGroup");
    await operator.client.resumeGroup(queue, groupId);
    for (const job of jobs.all)
      if (job.groupId === groupId && job.action !== "die") job.isDue = true;
    this.resumed.push({ queue, groupId });
  }

  /** Reads all messages of a queue, or all its dead letters, by their bodies. */
  async peek(
    { client }: Operator,
    queue: string,
    state: "all" | "dead" = "all",
  ): Promise<Map<string, PeekedMessage>> {
    const options = { state, limit: PEEK_LIMIT };
    let page = await client.peekMessages(queue, options);
    const messages = [...page.messages];
    while (page.nextAfter !== undefined) {
      page = await client.peekMessages(queue, { after: page.nextAfter, ...options });
      messages.push(...page.messages);
    }
    return new Map(messages.map((each) => [each.text ?? "", each]));
  }

  /**
   * Sometimes loses the response to the operator's next call of `method`. Before the retry, the partitions of the queue
   * change or its leader crashes, if the plan says so. Independent times would rarely meet so short a call.
   */
  disturb({ name }: Operator, queue: string, method: string, onLoss?: () => void): void {
    const { stack, random, plan } = this;
    if (!this.isRunning() || random.chance(1, 2)) return;
    const crashes = plan.crashesLeaders && stack.sim.ids.length > 1 && random.chance(1, 4);
    const loss = {
      kind: "lost-response",
      atMs: 0,
      process: name,
      match: method,
      refuseMs: 0,
    } as const;
    stack.inject(loss, (app) => {
      onLoss?.();
      app.freeze(RETRY_AFTER_MS);
      const victim = stack.leaderOf(queue);
      if (!crashes || victim === undefined) this.repartition(queue);
      else if (this.isRunning())
        stack.inject({
          kind: "crash",
          atMs: 0,
          victim,
          durationMs: CRASH_MS,
          power: false,
          effect: 0,
        });
    });
  }

  /** Begins the next change of a queue's partitions, if the plan has another. */
  repartition(queue: string): void {
    const partitions = this.#nextPartitions.get(queue)?.shift();
    if (partitions === undefined) return;
    const { client } = this.operator("administrator");
    this.repartitions.push(this.attempt(client.setQueueAttributes(queue, { partitions })));
  }

  /** Resolves to the result of a call, or to undefined if it fails. It reports an error that is not transient. */
  attempt<T>(call: Promise<T>): Promise<T | undefined> {
    return call.catch((error: unknown) => {
      const code = codeOf(error);
      const text = `a call of the tenant application failed with ${code}: ${String(error)}`;
      this.stack.log(text);
      if (!TRANSIENT.test(code)) this.findings.report("valid-calls", text);
      return undefined;
    });
  }
}
