/**
 * Processes one batch in one concurrency slot, with one call of the handler.
 *
 * - A message uses an attempt only if the handler marks it as failed, or if it fails alone.
 * - The messages that the call leaves undecided return to the queue with a smaller batch cap. A repeat is therefore an
 *   ordinary delivery, to which the cluster applies all its rules.
 * - When a FIFO message ends without being deleted, the later messages of its group return to the queue.
 */

import { noop } from "../../async/noop.ts";
import type { Receipts } from "../../consumer/receipts.ts";
import { Postpone } from "../../failures/postpone.ts";
import type { Claims } from "../claims.ts";
import type { FailurePolicy } from "../failure-policy.ts";
import { hasOutputs } from "../handler-outputs.ts";
import type { HandlerRunner } from "../handler-runner.ts";
import type { Starvation } from "../starvation.ts";
import type { WorkerSettings } from "../worker-settings.ts";
import { BatchCall, type BatchCallDeps, type Verdict } from "./batch-call.ts";
import type { BatchCaps } from "./batch-caps.ts";
import type { BatchDefinition } from "./batch-handler.ts";
import type { BatchMember } from "./batch-member.ts";
import type { CallPacer } from "./call-pacer.ts";
import type { UnexplainedErrors } from "./unexplained-errors.ts";

/** The collaborators of a `RunningBatch`. */
export interface RunningBatchDeps extends BatchCallDeps {
  readonly definition: BatchDefinition;
  readonly settings: WorkerSettings;
  readonly isFifo: boolean;
  readonly runner: HandlerRunner;
  readonly claims: Claims;
  readonly starvation: Starvation;
  readonly failurePolicy: FailurePolicy;
  readonly receipts: Pick<Receipts, "flush" | "completions">;
  /** Whether the worker is stopping, paused or stuck, so that no call may start. */
  isSuspended(): boolean;
  /** Called when a batch has freed its slot. */
  ended(): void;
}

/** What all batches of one worker share. */
export interface SharedBatchState {
  readonly pacer: CallPacer;
  readonly caps: BatchCaps;
  readonly errors: UnexplainedErrors;
}

type Members = readonly BatchMember[];

/** A batch that has stopped filling. */
export class RunningBatch {
  readonly #deps: RunningBatchDeps;
  readonly #shared: SharedBatchState;
  /** The messages, until the call starts. */
  readonly #waiting: BatchMember[];
  /** For each FIFO group, the position of its first message that ended without being deleted. */
  readonly #blockers = new Map<string | undefined, number>();
  /** The messages, once the call has ended. */
  #called: Members = [];
  #endWait: () => void = noop;

  constructor(members: Members, shared: SharedBatchState, deps: RunningBatchDeps) {
    this.#deps = deps;
    this.#shared = shared;
    this.#waiting = [...members];
  }

  /** Whether the call has ended, and a partition is unavailable. The batch then leaves its slot to other partitions. */
  get awaitsLapsedLease(): boolean {
    return this.#called.some(({ message }) => this.#deps.leases.lapsed.has(message));
  }

  /** Resolves when every message has been settled. */
  async run(): Promise<void> {
    const { pacer, caps } = this.#shared;
    // A handler may stop or pause its worker, so it must not run while the worker is distributing messages.
    await Promise.resolve();
    const unclaimed = this.#waiting
      .map(({ message }) => message)
      .filter((each) => each.needsClaim && !each.settled);
    if (unclaimed.length > 0) await this.#deps.claims.claimAll(unclaimed);
    while (!pacer.hasTimeLeft()) await pacer.nextSlice();
    if (this.#deps.isSuspended()) this.releaseWaiting();
    const members = this.#startable(this.#waiting.splice(0));
    const [first] = members;
    if (first === undefined) return;
    this.#deps.starvation.recordStart();
    const isRepeat = caps.has(first.message);
    const call = await this.#call(members);
    this.#recordError(call);
    await this.#returnUndecided(call);
    if (members.length > 1 || !first.hasThrown) return;
    const backoffMs = pacer.recordFailure(first.message.attempt);
    if (isRepeat) await this.#wait(backoffMs);
  }

  /** Returns the messages to the queue, unless they are in the call. */
  releaseWaiting(): void {
    for (const member of this.#waiting.splice(0)) this.#skip(member);
    this.#endWait();
  }

  /** Settles the messages that the handler must not get, and returns the others. */
  #startable(members: Members): Members {
    const { leases, runner, settings, isFifo } = this.#deps;
    const startable: BatchMember[] = [];
    for (const member of members) {
      const { message } = member;
      // Before a handler has read the data, only the queue's schema can have set this error.
      const schemaError = message.dataError;
      if (!leases.isSafe(message)) leases.checkLease(message);
      if (member.isWithdrawn || member.isOnHold || this.#isBlocked(member)) this.#skip(member);
      else if (message.needsClaim || !leases.mayStart(message)) this.#skip(member);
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

  async #call(members: Members): Promise<BatchCall> {
    const { definition, settings, isFifo, receipts } = this.#deps;
    const call = new BatchCall(members, this.#deps);
    await call.run(definition.handler, settings.handlerTimeoutMs);
    // The completions of a FIFO group start one by one, and those of later jobs must not overtake the waiting ones.
    for (const member of isFifo ? members : [])
      member.reservedTurn = receipts.completions.takeTurn(member.followUps);
    const settling = isFifo
      ? groupsOf(members).map((group) => this.#settleInOrder(call, group))
      : members.map((member) => this.#settle(call, member, call.verdictOf(member)));
    // The next call may block the event loop for longer than the leases of the finished messages last.
    receipts.flush();
    this.#called = members;
    if (this.#deps.leases.lapsed.size > 0) this.#deps.ended();
    await Promise.all(settling.filter((each) => each !== undefined));
    call.span?.end();
    return call;
  }

  #recordError({ members, ownError }: BatchCall): void {
    if (ownError === undefined || members.some(({ hasThrown }) => hasThrown)) return;
    const { errors } = this.#shared;
    const undecided = members.filter(({ hasEnded }) => !hasEnded).map(({ message }) => message);
    errors.add(ownError.error, undecided);
    if (this.#deps.isSuspended()) errors.flush();
  }

  /** Resolves when the messages that need another call are back in the queue. */
  async #returnUndecided(call: BatchCall): Promise<void> {
    const { runner } = this.#deps;
    const { caps } = this.#shared;
    const undecided: BatchMember[] = [];
    for (const member of call.members) {
      if (member.hasEnded) continue;
      // If the process exits now, the message uses no attempt.
      member.message.isStarted = false;
      const isBlocked = this.#isBlocked(member) && call.verdictOf(member).kind !== "undecided";
      if (member.isWithdrawn || isBlocked) {
        this.#block(member);
        runner.withdraw(member);
      } else undecided.push(member);
    }
    if (undecided.length === 0) return;
    const delays = this.#delaysOf(undecided, call);
    undecided.forEach((member, at) => {
      const [ms, batchCap] = [delays[at] ?? 0, nextCap(at, undecided.length, call)];
      caps.set(member.message, batchCap);
      if (at === 0 && ms === 0) caps.expected = batchCap;
      runner.repeat(member, { postpone: true, ms, batchCap });
    });
    await Promise.all(undecided.map(({ ended }) => ended));
  }

  /** Messages with the same error get the same delay despite any jitter, so that they return together. */
  #delaysOf(undecided: Members, call: BatchCall): number[] {
    const byError = new Map<unknown, number>();
    return undecided.map((member) => {
      const verdict = call.verdictOf(member);
      if (verdict.kind !== "undecided") return 0;
      const { error } = verdict;
      const ms =
        byError.get(error) ?? this.#deps.failurePolicy.repeatDelayMs(member.message, error);
      byError.set(error, ms);
      return ms;
    });
  }

  /** Returns undefined for a message that needs another call. */
  #settle(call: BatchCall, member: BatchMember, verdict: Verdict): Promise<void> | undefined {
    if (verdict.kind === "undecided") return undefined;
    member.span = call.span;
    const { pacer, caps, errors } = this.#shared;
    const isPostponed = verdict.kind === "failed" && Postpone.is(verdict.error);
    if (!isPostponed) caps.delete(member.message);
    errors.recordOutcome(member.message, verdict.kind === "failed" && !isPostponed);
    if (verdict.kind === "succeeded") {
      pacer.recordSuccess();
      this.#deps.runner.handlerSucceeded(member, verdict.result);
    } else {
      if (call.thrown === undefined && !isPostponed) call.span?.fail(verdict.error);
      // A handler that has timed out may still be running, and acknowledge the job with its follow-up messages.
      if (call.timeoutError === undefined) this.#deps.runner.discardAndFail(member, verdict.error);
      else this.#deps.runner.handlerThrew(member, verdict.error);
    }
    return member.ended;
  }

  /**
   * Settles the messages of one FIFO group up to the first that is undecided or blocked. Consecutive plain
   * acknowledgements are sent together. Anything else is a request of its own, which could overtake the others or fail.
   */
  async #settleInOrder(call: BatchCall, group: Members): Promise<void> {
    const unconfirmed: BatchMember[] = [];
    for (const member of group) {
      const verdict = call.verdictOf(member);
      const isPlain =
        !member.isWithdrawn && verdict.kind === "succeeded" && !hasOutputs(member, verdict.result);
      if (!isPlain) await this.#confirm(unconfirmed.splice(0));
      if (verdict.kind === "undecided" || this.#isBlocked(member)) {
        for (const { reservedTurn } of group) reservedTurn?.end();
        return;
      }
      void this.#settle(call, member, verdict);
      if (isPlain) unconfirmed.push(member);
      else await this.#confirm([member]);
    }
    await this.#confirm(unconfirmed);
  }

  /** Waits for the outcomes of settled FIFO messages. */
  async #confirm(members: Members): Promise<void> {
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

  /** Keeps the slot occupied for a time, or until the worker is suspended. */
  async #wait(ms: number): Promise<void> {
    if (ms === 0 || this.#deps.isSuspended()) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#deps.timers.schedule(ms, resolve);
      this.#endWait = () => {
        cancel();
        resolve();
      };
    });
  }
}

function groupsOf(members: Members): Members[] {
  const groups = new Map<string | undefined, BatchMember[]>();
  for (const member of members) {
    const group = groups.get(member.message.groupId);
    if (group === undefined) groups.set(member.message.groupId, [member]);
    else group.push(member);
  }
  return [...groups.values()];
}

/**
 * Returns the cap of one of `count` undecided messages, which is the size of its half. A message runs alone if the
 * handler has asked for that, and also after a timeout, because every level of a bisection would time out again.
 */
function nextCap(index: number, count: number, { thrown, timeoutError }: BatchCall): number {
  if (thrown === undefined || timeoutError !== undefined) return 1;
  const middle = Math.ceil(count / 2);
  return index < middle ? middle : count - middle;
}
