/** The state that the producers, the workers and the operator of the fan-in application share. */
import type { Prng } from "@kqueuey/base";
import { stream } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import { codeOf, TRANSIENT } from "../workload/workload-context.ts";
import type { FanInPlan } from "./fan-in-plan.ts";
import { type Stage, type Task, TaskLedger } from "./task-ledger.ts";

/** The start of the names of the application's queues. */
export const QUEUE_PREFIX = "fan-in";
/** All stages. */
export const STAGES: readonly Stage[] = ["parents", "first", "second"];
/** The visibility timeout of all queues. */
export const LEASE_MS = 1_000;

const GROUPS = 16;

/** The shared state of one run. */
export class FanInContext {
  readonly stack: StackCluster;
  readonly plan: FanInPlan;
  readonly findings: Findings;
  readonly random: Prng;
  readonly ledger: TaskLedger;

  constructor(stack: StackCluster, plan: FanInPlan, findings: Findings, seed: number) {
    this.stack = stack;
    this.plan = plan;
    this.findings = findings;
    this.random = stream(seed, "fan-in");
    this.ledger = new TaskLedger(stream(seed, "fan-in tasks"), findings);
  }

  isFifo(stage: Stage): boolean {
    return this.plan.isFifo && stage !== "parents";
  }

  queueOf(stage: Stage): string {
    return `${QUEUE_PREFIX}-${stage}${this.isFifo(stage) ? ".fifo" : ""}`;
  }

  /** Returns the message of a task. In a standard queue, only some messages have a message group. */
  messageOf({ number, stage }: Task): { readonly body: string; readonly groupId?: string } {
    const hasGroup = this.isFifo(stage) || number % 3 === 0;
    return { body: String(number), ...(hasGroup && { groupId: `g${number % GROUPS}` }) };
  }

  /** Resolves to the result of a call, or to undefined if it fails. See `failed`. */
  attempt<T>(call: Promise<T>, allowed?: readonly string[]): Promise<T | undefined> {
    return call.catch((error: unknown) => void this.failed(error, allowed));
  }

  /** Reports a failed native or SQS call, unless its error is transient or has one of the `allowed` codes. */
  failed(error: unknown, allowed: readonly string[] = []): void {
    const code = codeOf(error);
    const text = `a call of the fan-in application failed with ${code}: ${String(error)}`;
    this.stack.log(text);
    if (!TRANSIENT.test(code) && !allowed.includes(code)) this.findings.report("valid-calls", text);
  }
}
