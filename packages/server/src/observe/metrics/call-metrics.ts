/** Counts and times the broker calls of all APIs. */
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";
import type {
  Broker,
  Delivery,
  PackedSent,
  ReceiptResult,
  SendResult,
} from "../../broker/broker.ts";
import type { CallLog, CompletedCall } from "../call-log.ts";
import type { Exposition } from "./exposition.ts";
import { Histogram, type HistogramCounts } from "./histogram.ts";

/** The accumulated metrics of one operation. */
class Operation {
  readonly times = new Histogram();
  readonly failures = new Map<ErrorCode, number>();
  messages = 0;
}

const MESSAGE_OPERATIONS = ["send", "receive", "tombstone", "extend", "release"] as const;
const OPERATIONS = [
  ...MESSAGE_OPERATIONS,
  "create_queue",
  "describe_queue",
  "list_queues",
  "set_queue",
  "delete_queue",
  "purge_queue",
  "pause_queue",
  "move",
  "look",
  "change_message",
  "get_result",
  "schedule",
] as const;

type CallArgs = CompletedCall["args"];
type OperationName = (typeof OPERATIONS)[number];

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
  readonly #operations = new Map<string, Operation>(
    OPERATIONS.map((name) => [name, new Operation()]),
  );

  /** `log` receives the calls that may need to be logged. */
  constructor(monotonicMs: () => number, log?: CompletedCallLog) {
    this.#monotonicMs = monotonicMs;
    this.#log = log;
  }

  /** Returns a broker that delegates to `broker` and records metrics for every call. */
  measure(broker: Broker): Broker {
    const settled = (results: readonly ReceiptResult[]): number =>
      results.reduce((sum, result) => sum + (result.ok && result.effective ? 1 : 0), 0);
    const run = <T>(
      operation: OperationName,
      args: CallArgs,
      call: Promise<T>,
      messages?: (result: T) => number,
    ) => this.#run({ operation, args }, call, messages);
    return {
      createQueue: (...args) => run("create_queue", args, broker.createQueue(...args)),
      describeQueue: (...args) => run("describe_queue", args, broker.describeQueue(...args)),
      listQueues: (...args) => run("list_queues", args, broker.listQueues(...args)),
      setQueueAttributes: (...args) => run("set_queue", args, broker.setQueueAttributes(...args)),
      replaceText: (...args) => run("set_queue", args, broker.replaceText(...args)),
      deleteQueue: (...args) => run("delete_queue", args, broker.deleteQueue(...args)),
      purgeQueue: (...args) => run("purge_queue", args, broker.purgeQueue(...args)),
      pauseQueue: (...args) => run("pause_queue", args, broker.pauseQueue(...args)),
      peekMessages: (...args) => run("look", args, broker.peekMessages(...args)),
      explainMessage: (...args) => run("look", args, broker.explainMessage(...args)),
      listQueueStats: (...args) => run("look", args, broker.listQueueStats(...args)),
      startMoveTask: (...args) => run("move", args, broker.startMoveTask(...args)),
      listMoveTasks: (...args) => run("move", args, broker.listMoveTasks(...args)),
      cancelMoveTask: (...args) => run("move", args, broker.cancelMoveTask(...args)),
      send: (...args) => run("send", args, broker.send(...args), stored),
      sendPacked: (...args) => run("send", args, broker.sendPacked(...args), storedOfPacked),
      receive: (...args) =>
        run("receive", args, broker.receive(...args), (got: Delivery) => got.count),
      tombstone: (...args) => run("tombstone", args, broker.tombstone(...args), settled),
      tombstoneRuns: (...args) => run("tombstone", args, broker.tombstoneRuns(...args), settled),
      extend: (...args) => run("extend", args, broker.extend(...args), settled),
      release: (...args) => run("release", args, broker.release(...args), settled),
      cancelMessage: (...args) => run("change_message", args, broker.cancelMessage(...args)),
      rescheduleMessage: (...args) =>
        run("change_message", args, broker.rescheduleMessage(...args)),
      retryMessage: (...args) => run("change_message", args, broker.retryMessage(...args)),
      getResult: (...args) => run("get_result", args, broker.getResult(...args)),
      putSchedule: (...args) => run("schedule", args, broker.putSchedule(...args)),
      listSchedules: (...args) => run("schedule", args, broker.listSchedules(...args)),
      deleteSchedule: (...args) => run("schedule", args, broker.deleteSchedule(...args)),
      pauseSchedule: (...args) => run("schedule", args, broker.pauseSchedule(...args)),
      runSchedule: (...args) => run("schedule", args, broker.runSchedule(...args)),
      getQueueHistory: (...args) => run("look", args, broker.getQueueHistory(...args)),
      complete: (...args) =>
        run("tombstone", args, broker.complete(...args), ({ outcome }) =>
          outcome === "effective" ? 1 : 0,
        ),
      clusterStatus: (context) => broker.clusterStatus(context),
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
      exposition.addHistogram("kqueuey_call_seconds", times, { operation });
      for (const [code, count] of failures) {
        exposition.add("kqueuey_calls_failed_total", count, { operation, code });
      }
      if (MESSAGE_OPERATIONS.some((name) => name === operation)) {
        exposition.add("kqueuey_messages_total", messages, { operation });
      }
    }
  }

  #run<T>(
    callInfo: { readonly operation: OperationName; readonly args: CallArgs },
    call: Promise<T>,
    messages: ((result: T) => number) | undefined,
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
        if (operation !== undefined) operation.messages += messages?.(result) ?? 0;
      },
      (error: unknown) => {
        const tookMs = this.#monotonicMs() - beganMs;
        operation?.times.observe(tookMs);
        const { code } = KQueueyError.from(error);
        log?.completed({ ...callInfo, tookMs, code });
        operation?.failures.set(code, (operation.failures.get(code) ?? 0) + 1);
      },
    );
    return call;
  }
}

function stored(results: readonly SendResult[]): number {
  return results.reduce((sum, { ok }) => sum + (ok ? 1 : 0), 0);
}

function storedOfPacked(result: PackedSent | readonly SendResult[]): number {
  return "count" in result ? result.count : stored(result);
}
