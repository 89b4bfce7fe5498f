/** Counts and times the broker calls of all APIs. */
import { type ErrorCode, isRecord, KQueueyError } from "@kqueuey/contract";
import type {
  Broker,
  Delivery,
  PackedSent,
  ReceiptResult,
  SendResult,
} from "../../broker/broker.ts";
import { errorOfCompletion } from "../../broker/follow-ups/failed-completions.ts";
import type { CompletionResult } from "../../broker/job-api.ts";
import { workerOf } from "../../broker/leases/worker-reports.ts";
import { callOperation, mapControlOperations } from "../../broker/operation-mapping.ts";
import { MESSAGE_OPERATIONS, OPERATIONS, type Operation } from "../../broker/operations.ts";
import type { CallLog, CompletedCall } from "../call-log.ts";
import type { OnRefusal } from "../recent-refusals.ts";
import type { Exposition } from "./exposition.ts";
import { Histogram, type HistogramCounts } from "./histogram.ts";

/** The accumulated metrics of one operation. */
class OperationMetrics {
  readonly times = new Histogram();
  readonly failures = new Map<ErrorCode, number>();
  messages = 0;
}

const LABELS = new Set(Object.values(OPERATIONS).flatMap(({ metric }) => metric ?? []));
/** The labels that are exposed before their first call. A cluster without topics shows no label for them. */
const PERMANENT_LABELS = new Set(
  Object.values(OPERATIONS).flatMap(({ on, metric }) => (on === "topic" ? [] : [metric])),
);
/** The labels under which messages are counted as well as calls. */
const MESSAGE_LABELS = new Set(MESSAGE_OPERATIONS.map((name) => OPERATIONS[name].metric));

type CallArgs = CompletedCall["args"];

/** The metrics of one operation as plain data. */
export interface OperationCounts {
  readonly operation: string;
  readonly times: HistogramCounts;
  readonly failures: ReadonlyMap<ErrorCode, number>;
  readonly messages: number;
}

type CompletedCallLog = Pick<CallLog, "shouldLog" | "completed">;

/** Collects per-operation latencies, failures and message counts. */
export class CallMetrics {
  readonly #monotonicMs: () => number;
  readonly #log: CompletedCallLog | undefined;
  readonly #onRefusal: OnRefusal | undefined;
  readonly #operations = new Map<string, OperationMetrics>(
    [...LABELS].map((label) => [label, new OperationMetrics()]),
  );

  /** `log` receives the calls that may need to be logged. */
  constructor(monotonicMs: () => number, log?: CompletedCallLog, onRefusal?: OnRefusal) {
    this.#monotonicMs = monotonicMs;
    this.#log = log;
    this.#onRefusal = onRefusal;
  }

  /** Returns a broker that delegates to `broker` and records metrics for every call. */
  measure(broker: Broker): Broker {
    const settled = (results: readonly ReceiptResult[]): number =>
      results.reduce((sum, result) => sum + (result.ok && result.effective ? 1 : 0), 0);
    const run = <T>(
      { metric, on }: Operation,
      args: CallArgs,
      call: Promise<T>,
      messages?: (result: T, args: CallArgs) => number,
    ) => (metric === undefined ? call : this.#run({ operation: metric, on, args }, call, messages));
    return {
      ...mapControlOperations(
        (name) =>
          (context, ...args) =>
            run(OPERATIONS[name], [context, ...args], callOperation(broker, name, context, args)),
      ),
      send: (...args) => run(OPERATIONS.send, args, broker.send(...args), this.#countStored),
      sendPacked: (...args) =>
        run(OPERATIONS.sendPacked, args, broker.sendPacked(...args), this.#countStored),
      publish: (...args) =>
        run(OPERATIONS.publish, args, broker.publish(...args), this.#countStored),
      receive: (...args) =>
        run(OPERATIONS.receive, args, broker.receive(...args), (got: Delivery) => got.count),
      tombstone: (...args) => run(OPERATIONS.tombstone, args, broker.tombstone(...args), settled),
      tombstoneRuns: (...args) =>
        run(OPERATIONS.tombstoneRuns, args, broker.tombstoneRuns(...args), settled),
      extend: (...args) => run(OPERATIONS.extend, args, broker.extend(...args), settled),
      release: (...args) => run(OPERATIONS.release, args, broker.release(...args), settled),
      completeBatch: (...args) =>
        run(OPERATIONS.completeBatch, args, broker.completeBatch(...args), this.#countCompleted),
      complete: (...args) =>
        run(OPERATIONS.complete, args, broker.complete(...args), ({ outcome }) =>
          outcome === "effective" ? 1 : 0,
        ),
    };
  }

  /** Returns the metrics of the calls that completed since the last `take`, and resets them. */
  take(): OperationCounts[] {
    return [...this.#operations].flatMap(([operation, metrics]) => {
      const times = metrics.times.take();
      if (times === undefined) return [];
      const { failures, messages } = metrics;
      const taken = { operation, times, failures: new Map(failures), messages };
      failures.clear();
      metrics.messages = 0;
      return [taken];
    });
  }

  /** Adds the metrics that were taken in another process. */
  add(taken: readonly OperationCounts[]): void {
    for (const { operation, times, failures, messages } of taken) {
      const sum = this.#operations.get(operation);
      if (sum === undefined) continue;
      sum.times.add(times);
      sum.messages += messages;
      for (const [code, count] of failures) {
        sum.failures.set(code, (sum.failures.get(code) ?? 0) + count);
      }
    }
  }

  collect(exposition: Exposition): void {
    for (const [operation, { times, failures, messages }] of this.#operations) {
      if (times.isEmpty && !PERMANENT_LABELS.has(operation)) continue;
      exposition.addHistogram("kqueuey_call_seconds", times, { operation });
      for (const [code, count] of failures) {
        exposition.add("kqueuey_calls_failed_total", count, { operation, code });
      }
      if (MESSAGE_LABELS.has(operation)) {
        exposition.add("kqueuey_messages_total", messages, { operation });
      }
    }
  }

  #run<T>(
    callInfo: Pick<CompletedCall, "operation" | "on" | "args">,
    call: Promise<T>,
    messages: ((result: T, args: CallArgs) => number) | undefined,
  ): Promise<T> {
    const beganMs = this.#monotonicMs();
    const operation = this.#operations.get(callInfo.operation);
    const log = this.#log;
    call.then(
      (result) => {
        const tookMs = this.#monotonicMs() - beganMs;
        operation?.times.observe(tookMs);
        if (log?.shouldLog(callInfo.operation, tookMs) === true)
          log.completed({ ...callInfo, tookMs });
        if (operation !== undefined) operation.messages += messages?.(result, callInfo.args) ?? 0;
      },
      (error: unknown) => {
        const tookMs = this.#monotonicMs() - beganMs;
        operation?.times.observe(tookMs);
        const failure = KQueueyError.from(error);
        const { code } = failure;
        log?.completed({ ...callInfo, tookMs, code });
        this.#reportRefusal(failure, callInfo.args);
        if (code === "QUEUE_NOT_FOUND") this.#reportMissingQueue(failure, callInfo);
        operation?.failures.set(code, (operation.failures.get(code) ?? 0) + 1);
      },
    );
    return call;
  }

  /** Returns the number of stored messages. It also reports the failed entries, because their call has succeeded. */
  readonly #countStored = (result: PackedSent | readonly SendResult[], args: CallArgs): number => {
    if ("count" in result) return result.count;
    let stored = 0;
    let reported: ErrorCode | undefined;
    for (const entry of result) {
      if (entry.ok) stored += 1;
      else if (entry.error.code !== reported) {
        reported = entry.error.code;
        this.#reportRefusal(entry.error, args);
      }
    }
    return stored;
  };

  /** Like `#countStored`, for the acknowledged messages of `completeBatch`. */
  readonly #countCompleted = (results: readonly CompletionResult[], args: CallArgs): number => {
    let completed = 0;
    for (const result of results) {
      if (result.outcome === "effective") completed += 1;
      else if (result.outcome === "error") this.#reportRefusal(errorOfCompletion(result), args);
    }
    return completed;
  };

  #reportMissingQueue(
    error: KQueueyError,
    { operation, args: [caller, queue, options] }: Pick<CompletedCall, "operation" | "args">,
  ): void {
    if (!isRecord(options)) return;
    const isLookup = options["isLookup"] === true;
    if (operation !== "receive" && !isLookup) return;
    const worker = workerOf(caller, { worker: String(options["worker"] ?? "") }).text;
    this.#onRefusal?.(error, String(queue), { worker, isLookup });
  }

  #reportRefusal(error: KQueueyError, [, name]: CallArgs): void {
    this.#onRefusal?.(error, typeof name === "string" ? name : undefined);
  }
}
