/** The state that the senders, workers and collectors of one workload share, and their handling of failed calls. */
import { KQueueyError } from "@kqueuey/client";
import { Findings } from "../checks/findings.ts";
import type { Job, JobRules } from "../checks/job.ts";
import { JobLedger } from "../checks/job-ledger.ts";
import { RunningHandlers } from "../checks/running-handlers.ts";
import type { WorkloadPorts } from "./ports.ts";
import { type Feature, rulesOf, type WorkloadPlan } from "./workload-plan.ts";

/** The native and AWS error codes that a fault can cause. */
export const TRANSIENT: RegExp =
  /^(THROTTLED|UNAVAILABLE|OUTCOME_UNKNOWN|DEADLINE_EXCEEDED|STORAGE_FULL|ServiceUnavailable|\w*Throttl\w+)$/;

/** The shared state of one workload. */
export class WorkloadContext {
  readonly plan: WorkloadPlan;
  readonly ports: WorkloadPorts;
  readonly rules: JobRules;
  readonly findings: Findings;
  readonly ledger: JobLedger;
  readonly handlers: RunningHandlers;
  /** `outputs` is the queue for follow-ups, for the filtered copies of the topic and for the runs of the schedule. */
  readonly names: Readonly<Record<"queue" | "dead" | "outputs" | "topic", string>>;
  /** The confirmed jobs that keep a result, until the collector starts to wait for it. */
  readonly jobsToAwait: Job[] = [];
  phase: "running" | "draining" | "stopped" = "running";
  /** The number of handler calls so far. */
  calls = 0;

  constructor(plan: WorkloadPlan, ports: WorkloadPorts) {
    this.plan = plan;
    this.ports = ports;
    this.rules = rulesOf(plan);
    this.findings = new Findings((violation) => ports.onViolation?.(violation));
    this.ledger = new JobLedger(this.rules, this.findings, ports.leases);
    this.handlers = new RunningHandlers(this.rules, this.findings, ports.nowMs());
    const named = (part: string) => `${plan.name}${part}${this.rules.isFifo ? ".fifo" : ""}`;
    this.names = {
      queue: named(""),
      dead: named(".dead"),
      outputs: named("-outputs"),
      topic: named("-events"),
      ...plan.names,
    };
  }

  get hasOutputs(): boolean {
    return this.has("followUps") || this.has("topic") || this.has("schedule");
  }

  has(feature: Feature): boolean {
    return this.plan.features.includes(feature);
  }

  /** Resolves to the result of a call, or to undefined if it fails. See `failed`. */
  attempt<T>(what: string, call: Promise<T>, allowed?: readonly string[]): Promise<T | undefined> {
    return call.catch((error: unknown) => void this.failed(what, error, allowed));
  }

  /** Counts a failed call, and reports it unless its error is transient or has one of the `allowed` codes. */
  failed(what: string, error: unknown, allowed: readonly string[] = []): void {
    if (this.phase === "stopped") return;
    const code = codeOf(error);
    const text = `${what} failed with ${code}: ${String(error)}`;
    this.ports.log?.(text);
    if (allowed.includes(code)) return;
    this.findings.add("failedCalls");
    this.ports.onError?.(error);
    const isShortage = this.plan.mayEvict && /a node('s| has no) memory/.test(text);
    if (!TRANSIENT.test(code) && !isShortage) this.findings.report("valid-calls", text);
  }

  /** Handles the failed entries of an SQS batch like failed calls. */
  entriesFailed(
    what: string,
    entries: readonly { Code?: string | undefined; Message?: string | undefined }[] = [],
    allowed?: readonly string[],
  ): void {
    for (const { Code: name, Message: text } of entries)
      this.failed(what, Object.assign(new Error(text), { name }), allowed);
  }
}

/** Returns the native or AWS code of a failed call. */
export function codeOf(error: unknown): string {
  if (KQueueyError.is(error)) return error.code;
  if (!(error instanceof Error)) return "no error";
  // The AWS SDK names an error after its code, and passes on the errors of connections.
  return /^(Timeout|Abort|Aggregate)?Error$/.test(error.name)
    ? "UNAVAILABLE"
    : error.name.replace(/Exception$/, "");
}
