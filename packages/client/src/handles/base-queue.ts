/** The methods for single messages, results and schedules, which queue handles with and without a schema share. */
import { isRecord } from "@kqueuey/contract";
import type { QueueCalls } from "../admin/queue-calls.ts";
import type { Child, ChildrenOptions, RedrivenChildren } from "../api/child-types.ts";
import type { NewMessage } from "../api/new-message.ts";
import type {
  CancelAllOptions,
  CancelledMessages,
  CancelOptions,
  CancelOutcome,
  Completion,
  DueTime,
  JobResult,
  KeyTarget,
  MessageTarget,
  RedriveOutcome,
  RescheduleOptions,
  RescheduleOutcome,
  ResultOptions,
} from "../api/queue-handle-types.ts";
import type {
  ListSchedulesOptions,
  PutScheduleOptions,
  PutScheduleResult,
  Schedule,
  ScheduleDefinition,
  SchedulePage,
} from "../api/schedule-types.ts";
import type { CallOptions, Receipt, Sent } from "../api/types.ts";
import { DeliveredMessage } from "../consumer/delivered-message.ts";
import { followUpsToStore } from "../consumer/on-error-scope.ts";
import { encodeResult, FollowUps } from "../follow-ups/completion.ts";
import type { CompletionBatcher } from "../follow-ups/completion-batcher.ts";
import { rejectMessageOptions } from "../producer/outgoing-message.ts";
import type { Results } from "../results/results.ts";
import { checkIsDefinition, type Schedules } from "../schedules/schedules.ts";
import type { Tracing } from "../tracing/tracing.ts";
import {
  CALL_RULES,
  checkedLater,
  checkOptions,
  invalidValue,
  type Rule,
  type RulesOf,
} from "../validation/arguments.ts";
import { rejectUnknownOptions, withoutIndex } from "../validation/unknown-options.ts";
import { cancelAll } from "./cancel-all.ts";
import { listChildren, redriveChildren } from "./children.ts";
import { cancelMessage, redriveMessage, rescheduleMessage } from "./message-changes.ts";

const COMPLETION: RulesOf<Completion> = {
  result: checkedLater,
  send: isListFor("queue"),
  publish: isListFor("topic"),
};

/** The objects that execute the calls of one queue. */
export interface BaseQueueDeps {
  readonly calls: QueueCalls;
  readonly completions: CompletionBatcher;
  readonly results: Results;
  readonly schedules: Schedules;
  /** Undefined if tracing is off. */
  readonly tracing: Tracing | undefined;
  /** Returns the queue's messages whose handlers are running in this client. */
  runningJobs(): readonly DeliveredMessage[];
}

/** The base class of queue handles. The subclass decides how messages are validated and sent. */
export abstract class BaseQueue {
  readonly #deps: BaseQueueDeps;

  constructor(deps: BaseQueueDeps) {
    this.#deps = deps;
  }

  /** Returns the collaborators of a handle, so that another handle for the same queue can share them. */
  protected static depsOf(handle: BaseQueue): BaseQueueDeps {
    return handle.#deps;
  }

  /** Replaces each receipt handle of a running job with its message, which knows the outputs of its handler. */
  protected withRunningJobs(receipts: readonly Receipt[]): readonly Receipt[] {
    if (receipts.every((receipt) => receipt instanceof DeliveredMessage)) return receipts;
    const jobs = new Map(this.#deps.runningJobs().map((job) => [job.receiptHandle, job]));
    return receipts.map(
      (receipt) =>
        jobs.get(typeof receipt === "string" ? receipt : receipt.receiptHandle) ?? receipt,
    );
  }

  abstract send(message: NewMessage, options?: CallOptions): Promise<Sent>;

  /** Applies the handle's schema, if it has one. Throws, or rejects with, INVALID_MESSAGE. */
  abstract serialise(message: NewMessage): NewMessage | Promise<NewMessage>;

  cancel(target: MessageTarget | KeyTarget, options: CancelOptions = {}): Promise<CancelOutcome> {
    return cancelMessage(this.#deps.calls, target, options);
  }

  cancelAll(options: CancelAllOptions): Promise<CancelledMessages> {
    return cancelAll(this.#deps.calls, options);
  }

  children(
    parentId: string,
    options: ChildrenOptions = {},
  ): AsyncGenerator<Child, void, undefined> {
    return listChildren(this.#deps.calls, parentId, options);
  }

  redriveChildren(parentId: string, options: CallOptions = {}): Promise<RedrivenChildren> {
    return redriveChildren(this.#deps.calls, parentId, options);
  }

  reschedule(
    target: MessageTarget | KeyTarget,
    to: DueTime,
    options: RescheduleOptions = {},
  ): Promise<RescheduleOutcome> {
    return rescheduleMessage(this.#deps.calls, target, to, options);
  }

  redrive(messageId: string, options: CallOptions = {}): Promise<RedriveOutcome> {
    return redriveMessage(this.#deps.calls, messageId, options);
  }

  result<Result>(target: MessageTarget, options: ResultOptions = {}): Promise<JobResult<Result>> {
    return this.#deps.results.get(target, options);
  }

  async call<Result>(
    message: NewMessage,
    given: CallOptions = {},
    list?: unknown,
  ): Promise<JobResult<Result>> {
    const options = withoutIndex(given, list) ?? {};
    rejectMessageOptions(options);
    return this.#deps.results.call((kept, limits) => this.send(kept, limits), message, options);
  }

  async complete(
    receipt: Receipt,
    completion: Completion,
    given: CallOptions = {},
  ): Promise<boolean> {
    const options = checkOptions("complete", given, CALL_RULES);
    const {
      result,
      send = [],
      publish = [],
    } = checkOptions("a completion", completion, COMPLETION);
    const receiptHandle = handleOf(receipt);
    const [found] = this.withRunningJobs([receipt]);
    const job = found instanceof DeliveredMessage ? found : undefined;
    const followUps = new FollowUps(this.#deps.calls.timers, followUpsToStore(job?.handler));
    const traced = (message: NewMessage) => this.#deps.tracing?.followUp(message, job) ?? message;
    for (const entry of send) {
      rejectMessageOptions(entry);
      rejectUnknownOptions("an entry of send", entry, { queue: true, message: true });
      followUps.add("queue", entry.queue, traced(entry.message));
    }
    for (const entry of publish) {
      rejectMessageOptions(entry);
      rejectUnknownOptions("an entry of publish", entry, { topic: true, message: true });
      followUps.add("topic", entry.topic, traced(entry.message));
    }
    // In a handler, an exception would fail the job. Elsewhere the caller can still complete it with another result.
    const encoded = job?.handler?.encodeResult(result) ?? { result: encodeResult(result) };
    const outcome =
      job?.complete(encoded, followUps, options, this.#deps.completions) ??
      this.#deps.completions.completeInTurn({ receiptHandle }, encoded, followUps, options);
    return (await outcome) === "effective";
  }

  async putSchedule(
    name: string,
    definition: ScheduleDefinition,
    options: PutScheduleOptions = {},
  ): Promise<PutScheduleResult> {
    checkIsDefinition(definition);
    const message = await this.serialise(definition.message);
    return this.#deps.schedules.put(name, { ...definition, message }, options);
  }

  getSchedule(name: string, options: CallOptions = {}): Promise<Schedule | undefined> {
    return this.#deps.schedules.get(name, options);
  }

  listSchedules(options: ListSchedulesOptions = {}): Promise<SchedulePage> {
    return this.#deps.schedules.list(options);
  }

  async deleteSchedule(name: string, options: CallOptions = {}): Promise<void> {
    await this.#deps.schedules.change("deleteSchedule", name, options);
  }

  pauseSchedule(name: string, options: CallOptions = {}): Promise<{ readonly changed: boolean }> {
    return this.#deps.schedules.change("pauseSchedule", name, options);
  }

  resumeSchedule(name: string, options: CallOptions = {}): Promise<{ readonly changed: boolean }> {
    return this.#deps.schedules.change("resumeSchedule", name, options);
  }

  runSchedule(name: string, options: CallOptions = {}): Promise<{ readonly messageId: string }> {
    return this.#deps.schedules.run(name, options);
  }
}

function isListFor(kind: "queue" | "topic"): Rule {
  return (list) =>
    Array.isArray(list) && list.every(isRecord)
      ? undefined
      : `an array, such as [{ ${kind}: "emails", message: { data: … } }]`;
}

function handleOf(receipt: Receipt): string {
  if (typeof receipt === "string") return receipt;
  if (isRecord(receipt) && typeof receipt.receiptHandle === "string") return receipt.receiptHandle;
  throw invalidValue("the first argument of complete", receipt, "a message or its receipt handle");
}
