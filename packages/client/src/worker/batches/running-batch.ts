/**
 * Processes one batch in one concurrency slot. A *part* is the list of messages for one call. The first part is the
 * whole batch, and the messages that a call leaves undecided are divided into smaller parts, which run next.
 *
 * - A message uses an attempt only if the handler marks it as failed, or if it fails alone.
 * - The parts run one at a time and in order, and a batch of N messages needs fewer than 2N calls.
 * - When a FIFO message ends without being deleted, the later messages of its group return to the queue.
 */

import { noop } from "../../async/noop.ts";
import type { Receipts } from "../../consumer/receipts.ts";
import { Postpone } from "../../failures/postpone.ts";
import { hasOutputs } from "../handler-outputs.ts";
import type { HandlerRunner } from "../handler-runner.ts";
import type { WorkerSettings } from "../worker-settings.ts";
import { BatchCall, type BatchCallDeps, type Verdict } from "./batch-call.ts";
import type { BatchDefinition } from "./batch-handler.ts";
import type { BatchMember } from "./batch-member.ts";
import type { CallPacer } from "./call-pacer.ts";

/** The collaborators of a `RunningBatch`. */
export interface RunningBatchDeps extends BatchCallDeps {
  readonly definition: BatchDefinition;
  readonly settings: WorkerSettings;
  readonly isFifo: boolean;
  readonly runner: HandlerRunner;
  readonly receipts: Pick<Receipts, "flush">;
  /** Whether the worker is stopping, paused or stuck, so that no call may start. */
  isSuspended(): boolean;
  /** Passes an error that belongs to no message to the worker's `onError`. */
  report(error: unknown): void;
}

type Part = readonly BatchMember[];

/** A batch that has stopped filling. */
export class RunningBatch {
  readonly #deps: RunningBatchDeps;
  readonly #pacer: CallPacer;
  readonly #members: Part;
  /** The parts that wait for their call. */
  #parts: Part[];
  /** For each FIFO group, the position of its first message that ended without being deleted. */
  readonly #blockers = new Map<string | undefined, number>();
  #endBackoff: () => void = noop;

  constructor(members: Part, pacer: CallPacer, deps: RunningBatchDeps) {
    this.#deps = deps;
    this.#pacer = pacer;
    this.#members = members;
    this.#parts = [members];
  }

  /** Resolves when every message has been settled. */
  async run(): Promise<void> {
    // A handler may stop or pause its worker, so it must not run while the worker is distributing messages.
    await Promise.resolve();
    let thrown: BatchCall["thrown"];
    while (this.#parts.length > 0) {
      while (!this.#pacer.hasTimeLeft()) await this.#pacer.nextSlice();
      if (this.#deps.isSuspended()) this.releaseWaiting();
      const part = this.#startable(this.#parts.shift() ?? []);
      if (part.length === 0) continue;
      const call = await this.#call(part);
      if (!call.isAborted || call.timeoutError !== undefined) thrown ??= call.thrown;
      await this.#backOff(call);
    }
    // Without this report, a handler that fails for every large batch would go unnoticed.
    const hasCulprit = this.#members.some(({ hasThrown }) => hasThrown);
    if (thrown !== undefined && !hasCulprit && !this.#deps.isSuspended())
      this.#deps.report(thrown.error);
  }

  /** Returns the messages that wait for a call to the queue. */
  releaseWaiting(): void {
    for (const member of this.#parts.splice(0).flat()) this.#skip(member);
    this.#endBackoff();
  }

  /** Settles the messages that the handler must not get, and returns the others. */
  #startable(part: Part): Part {
    const { leases, runner, settings, isFifo } = this.#deps;
    const startable: BatchMember[] = [];
    for (const member of part) {
      const { message, schemaError } = member;
      if (!leases.isSafe(message)) leases.checkLease(message);
      const isWithdrawn = message.settled || member.abortReason !== undefined;
      if (isWithdrawn || member.isOnHold || this.#isBlocked(member)) this.#skip(member);
      else if (schemaError === undefined || settings.invalidData === "retry")
        startable.push(member);
      else if (isFifo && startable.some((other) => other.message.groupId === message.groupId))
        this.#skip(member);
      else {
        this.#block(member);
        runner.handlerThrew(member, schemaError);
      }
    }
    return startable;
  }

  async #call(part: Part): Promise<BatchCall> {
    const { definition, settings, isFifo, receipts } = this.#deps;
    const call = new BatchCall(part, this.#deps);
    await call.run(definition.handler, settings.handlerTimeoutMs);
    const settling = isFifo
      ? groupsOf(part).map((group) => this.#settleInOrder(call, group))
      : part.map((member) => this.#settle(call, member, call.verdictOf(member)));
    // The next call may block the event loop for longer than the leases of the finished messages last.
    receipts.flush();
    await Promise.all(settling.filter((each) => each !== undefined));
    call.span?.end();
    const undecided = part.filter(({ hasEnded }) => !hasEnded);
    // If the process exits during another part's call, these messages use no attempt.
    for (const { message } of undecided) message.isStarted = false;
    this.#parts.unshift(...divide(undecided, call));
    if (this.#blockers.size > 0) this.#releaseBlocked();
    return call;
  }

  /** Returns undefined for a message that needs another call. */
  #settle(call: BatchCall, member: BatchMember, verdict: Verdict): Promise<void> | undefined {
    if (verdict.kind === "undecided") return undefined;
    member.span = call.span;
    if (verdict.kind === "succeeded") {
      this.#pacer.recordSuccess();
      this.#deps.runner.handlerReturned(member, verdict.result);
    } else {
      if (call.thrown === undefined && !Postpone.is(verdict.error)) call.span?.fail(verdict.error);
      this.#deps.runner.handlerThrew(member, verdict.error);
    }
    return member.ended;
  }

  /**
   * Settles the messages of one FIFO group up to the first that is undecided or blocked. Consecutive plain
   * acknowledgements are sent together. Anything else is a request of its own, which could overtake the others or fail.
   */
  async #settleInOrder(call: BatchCall, group: Part): Promise<void> {
    const unconfirmed: BatchMember[] = [];
    for (const member of group) {
      const verdict = call.verdictOf(member);
      const isLeased = !member.message.settled && member.abortReason === undefined;
      const isPlain =
        isLeased && verdict.kind === "succeeded" && !hasOutputs(member, verdict.result);
      if (!isPlain) await this.#confirm(unconfirmed.splice(0));
      if (verdict.kind === "undecided" || this.#isBlocked(member)) return;
      void this.#settle(call, member, verdict);
      if (isPlain) unconfirmed.push(member);
      else await this.#confirm([member]);
    }
    await this.#confirm(unconfirmed);
  }

  /** Waits for the outcomes of settled FIFO messages. */
  async #confirm(members: Part): Promise<void> {
    for (const member of members) {
      await member.ended;
      if (member.hasThrown || !(await member.deleted)) this.#block(member);
    }
  }

  #skip(member: BatchMember): void {
    this.#block(member);
    this.#deps.runner.skip(member);
  }

  #block(member: BatchMember): void {
    if (this.#deps.isFifo && !this.#isBlocked(member))
      this.#blockers.set(member.message.groupId, member.position);
  }

  #isBlocked({ message, position }: BatchMember): boolean {
    return this.#blockers.size > 0 && position > (this.#blockers.get(message.groupId) ?? position);
  }

  /** The cluster cannot retry a FIFO message while the worker holds later messages of its group. */
  #releaseBlocked(): void {
    for (const member of this.#parts.flat()) if (this.#isBlocked(member)) this.#skip(member);
    this.#parts = this.#parts
      .map((part) => part.filter(({ hasEnded }) => !hasEnded))
      .filter((part) => part.length > 0);
  }

  async #backOff({ members }: BatchCall): Promise<void> {
    const [member] = members;
    if (members.length > 1 || member?.hasThrown !== true) return;
    const ms = this.#pacer.recordFailure(member.message.receiveCount);
    if (ms === 0 || this.#parts.length === 0) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#deps.timers.schedule(ms, resolve);
      this.#endBackoff = () => {
        cancel();
        resolve();
      };
    });
  }
}

function groupsOf(part: Part): Part[] {
  const groups = new Map<string | undefined, BatchMember[]>();
  for (const member of part) {
    const group = groups.get(member.message.groupId);
    if (group === undefined) groups.set(member.message.groupId, [member]);
    else group.push(member);
  }
  return [...groups.values()];
}

/** After a timeout, each message runs alone, because every level of a bisection would time out again. */
function divide(members: Part, { thrown, timeoutError }: BatchCall): Part[] {
  if (thrown === undefined || timeoutError !== undefined || members.length < 2)
    return members.map((member) => [member]);
  const middle = Math.ceil(members.length / 2);
  return [members.slice(0, middle), members.slice(middle)];
}
