/**
 * Tells the cluster what a process's workers are doing on one queue. The report is a part of every renewal, and of one
 * receive in each interval. A busy worker that makes neither call sends a renewal without entries. An idle worker has
 * no timer, and makes no additional calls.
 */
import type { HotWorkerReport } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import { elapsedMs } from "../async/elapsed.ts";
import { noop } from "../async/noop.ts";
import type { ProcessIdentity } from "../connections/process-identity.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { type RenewalReport, receiptCall } from "./receipt-call.ts";

/** It is longer than the interval of a worker's checks for cancellations, which carry the reports of long jobs. */
const REPORT_EVERY_MS = 7_000;
/** Each report costs a request to the leader, and the figures of an idle worker do not change. */
const IDLE_REPORT_EVERY_MS = 120_000;

/** The reporters that have workers, by process and queue. All clients of a process share its timers. */
const ACTIVE = new WeakMap<Timers, Map<string, Set<WorkerReporter>>>();

/** The jobs that occupy a worker's slots, and how many of their handlers ignore their aborted signal. */
export type WorkerLoad = Readonly<Record<"running" | "aborted", number>>;

/** A worker or a `messages()` loop. */
export interface ReportSource {
  /** The number of jobs that it can run at once. */
  readonly concurrency: number;
  load(nowMs: number): WorkerLoad;
}

interface WorkerReporterDeps {
  readonly rpc: RpcClient;
  readonly identity: ProcessIdentity;
  readonly cluster: { readonly clusterIdentity: string };
}

/** Adds up the figures of the workers of one queue in all clients, because they share the name of their process. */
export class WorkerReporter {
  readonly #queue: string;
  readonly #deps: WorkerReporterDeps;
  readonly #sources = new Set<ReportSource>();
  readonly #active: Map<string, Set<WorkerReporter>>;
  #reportedMs = Number.NEGATIVE_INFINITY;
  /** Whether the latest report had aborted handlers. The cluster has no other way to learn that they have ended. */
  #hadAborted = false;
  #cancelTimer: (() => void) | undefined;

  constructor(queue: string, deps: WorkerReporterDeps) {
    this.#queue = queue;
    this.#deps = deps;
    this.#active = ACTIVE.get(deps.rpc.timers) ?? new Map();
    ACTIVE.set(deps.rpc.timers, this.#active);
  }

  get name(): string {
    return this.#deps.identity.name;
  }

  /** The concurrency of all workers, or 0 if this client runs none. */
  get concurrency(): number {
    if (this.#sources.size === 0) return 0;
    return this.#sumOverProcess((source) => source.concurrency);
  }

  add(source: ReportSource): void {
    this.#sources.add(source);
    this.#active.set(this.#queue, (this.#active.get(this.#queue) ?? new Set()).add(this));
    this.#reportedMs = Number.NEGATIVE_INFINITY;
  }

  delete(source: ReportSource): void {
    this.#sources.delete(source);
    const reporters = this.#active.get(this.#queue) ?? new Set();
    for (const reporter of reporters) reporter.#reportedMs = Number.NEGATIVE_INFINITY;
    if (this.#sources.size > 0) return;
    reporters.delete(this);
    if (reporters.size === 0) this.#active.delete(this.#queue);
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  /** Returns the report for a receive, if one is due. A retry may reach a new leader, so it always has one. */
  forReceive(isRetry: boolean): HotWorkerReport | undefined {
    const nowMs = this.#deps.rpc.timers.nowMs();
    const everyMs = this.#cancelTimer === undefined ? IDLE_REPORT_EVERY_MS : REPORT_EVERY_MS;
    const isDue = isRetry || this.#hadAborted || nowMs >= this.#reportedMs + everyMs;
    return isDue ? this.#take(nowMs) : undefined;
  }

  /** Returns what a renewal says about the worker, unless the cluster takes no reports. */
  forRenewal(): RenewalReport | undefined {
    const nowMs = this.#deps.rpc.timers.nowMs();
    const report = this.#take(nowMs);
    this.keepReporting();
    return report && { worker: this.name, report, nowMs };
  }

  /** Makes sure that reports are sent until no job is running. */
  keepReporting(): void {
    if (this.#cancelTimer !== undefined || this.concurrency === 0) return;
    this.#cancelTimer = this.#deps.rpc.timers.schedule(REPORT_EVERY_MS, this.#tick);
  }

  readonly #tick = (): void => {
    const { rpc } = this.#deps;
    const nowMs = rpc.timers.nowMs();
    this.#cancelTimer = undefined;
    const isBusy = [...this.#sources].some((source) => source.load(nowMs).running > 0);
    if (rpc.closed || (!isBusy && !this.#hadAborted)) return;
    this.keepReporting();
    if (nowMs < this.#reportedMs + REPORT_EVERY_MS) return;
    const head = { queue: this.#queue, omitSuccesses: true, requestId: "", reporter: this };
    const call = { ...receiptCall("extend", head, [], () => []), mutates: false, isOptional: true };
    rpc.call(call, { timeoutMs: REPORT_EVERY_MS }).catch(noop);
  };

  #take(nowMs: number): HotWorkerReport | undefined {
    const { concurrency } = this;
    if (concurrency === 0) return undefined;
    const { host, startedMs } = this.#deps.identity;
    const aborted = this.#sumOverProcess((source) => source.load(nowMs).aborted);
    this.#reportedMs = nowMs;
    this.#hadAborted = aborted > 0;
    return { host, uptimeMs: elapsedMs(startedMs, nowMs), concurrency, aborted };
  }

  #sumOverProcess(countOf: (source: ReportSource) => number): number {
    let total = 0;
    for (const reporter of this.#active.get(this.#queue) ?? []) {
      if (reporter.#deps.cluster.clusterIdentity !== this.#deps.cluster.clusterIdentity) continue;
      for (const source of reporter.#sources) total += countOf(source);
    }
    return total;
  }
}
