/**
 * A simulated consumer that uses job control. It reports progress, releases messages with a backoff or a hold of their
 * group, and acknowledges them with results and follow-up messages. Occasionally it is late or abandons a message.
 */
import { firstLevelWith, KEEP_DEADLINE, KEEP_DEADLINE_STOPPING } from "@kqueuey/queue";
import {
  type HeldReceipt,
  type KnownQueue,
  type Request,
  receiveRequest,
  settleRequest,
} from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import { receiptsOf } from "../worker.ts";
import { changeGroupsRequest } from "./group-requests.ts";
import { DELAYS_MS, groupIn, type JobMaker } from "./job-maker.ts";
import { FIRST_GROUP } from "./job-plan.ts";
import {
  completeBatchRequest,
  completeRequest,
  type FinishedJob,
  type NewJob,
  progressRequest,
  releaseJobRequest,
  slowDeleteRequest,
} from "./job-requests.ts";

/** Every delivery of one message in this many is interrupted, so that the message exceeds the limit. */
const PROVOKING_EVERY = 13;
const INTERRUPT_EVERY = 11;
const WORK_MS = [0, 10, 40, 150];
const EXTENSIONS_MS = [0, 100, 600];
const HOLDS_MS = [50, 400, 1_200];
const LIFT_DELAYS_MS = [0, 0, 3, 30];
const POSTPONE_EVERY = 5;
const FAILURES = ["", "a time-out", "no such order"];
/** A late worker finishes after this long, which exceeds every visibility timeout of the workload. */
const LATE_MS = 700;

/** Receives and processes messages until the workload begins to drain, which ordinary workers then do. */
export class JobWorker {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #maker: JobMaker;

  constructor(context: WorkloadContext, client: Client, maker: JobMaker) {
    this.#context = context;
    this.#client = client;
    this.#maker = maker;
  }

  run(): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    if (context.isWellBehaved) return;
    const { receiveMax, waitMsMax } = context.plan;
    // Dead letters mostly stay in their queue, where operators find them.
    const queue = random.pick(random.chance(1, 12) ? context.queues : this.#targets);
    const options = { limit: random.between(1, receiveMax), waitMs: random.pick([50, waitMsMax]) };
    const name = !context.writesOldData && { worker: `worker ${this.#client.number}` };
    const claims = context.isFlagged(options.limit) && { claimsLastAttempts: true };
    context.submit(
      this.#client,
      receiveRequest(queue, { ...name, ...claims, ...options }, ids.next()),
      (result) => {
        const receipts = receiptsOf(queue, result);
        const isJoint = receipts.length > 0 && this.#completesJointly();
        if (isJoint) this.#workJointly(receipts);
        for (const held of isJoint ? [] : receipts) {
          const receipt = { isFlagged: context.isFlagged(held.token), ...held };
          const workMs = this.#happens(context.plan.rates.late) ? LATE_MS : random.pick(WORK_MS);
          if (this.#isInterrupted(receipt)) this.#interrupt(receipt);
          else this.#start(receipt, workMs);
        }
        context.later(random.pick(WORK_MS), () => this.run());
      },
    );
  }

  #start(receipt: HeldReceipt, workMs: number): void {
    const context = this.#context;
    const work = (): void => context.later(workMs, () => this.#work(receipt));
    if (receipt.hasPlace && context.handleChild !== undefined) context.handleChild(receipt, work);
    else work();
  }

  #work(receipt: HeldReceipt): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const { rates } = context.plan;
    const finish = (): void => context.submit(this.#client, this.#finish(receipt), () => undefined);
    if (this.#happens(rates.abandon)) return;
    if (this.#deletesSlowly(receipt)) {
      this.#deleteSlowly(receipt);
      return;
    }
    if (!context.writesOldData && happens(this.#client, context.plan.jobs?.rates.revive)) {
      context.later(LATE_MS, () => this.#revive(receipt, () => this.#revive(receipt, finish)));
      return;
    }
    if (!this.#happens(rates.extend)) {
      finish();
      return;
    }
    const ms = random.pick(
      context.writesOldData ? EXTENSIONS_MS : [...EXTENSIONS_MS, KEEP_DEADLINE],
    );
    const extension = { ms, progress: `at ${receipt.token}` };
    context.submit(this.#client, progressRequest(receipt, extension, ids.next()), () =>
      context.later(random.pick(WORK_MS), finish),
    );
  }

  #completesJointly(): boolean {
    const { plan, level } = this.#context;
    const rate = plan.jobs?.rates.jointCompletion ?? 0;
    return rate > 0 && level >= firstLevelWith("hasJointCompletions") && this.#happens(rate);
  }

  /** Sends one command for the messages of each partition. Some are then repeated alone, whatever their outcome was. */
  #workJointly(receipts: readonly HeldReceipt[]): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    for (const queue of new Map(receipts.map(({ queue }) => [queue.id, queue])).values()) {
      const own = receipts.filter((receipt) => receipt.queue.id === queue.id);
      context.later(this.#happens(context.plan.rates.late) ? LATE_MS : random.pick(WORK_MS), () => {
        const jobs = own.map((each) =>
          this.#outputsOf(each, this.#drawFollowUps(), this.#makeHeirs(each)),
        );
        context.submit(this.#client, completeBatchRequest(queue, jobs, ids.next()), () => {
          for (const job of jobs.filter(() => random.chance(1, 4)))
            context.submit(
              this.#client,
              completeRequest(job.receipt, job, ids.next()),
              () => undefined,
            );
        });
      });
    }
  }

  /** The numbers of a lease decide, so that no draw is needed. */
  #isInterrupted({ sequence, token }: HeldReceipt): boolean {
    const { hasInterruptions, isWellBehaved } = this.#context;
    const isChosen = sequence % PROVOKING_EVERY === 0 || token % INTERRUPT_EVERY === 0;
    return isChosen && hasInterruptions && !isWellBehaved;
  }

  /** Flags the lease as a stopping worker does. The job then outlasts the shutdown, goes on, or is cut short. */
  #interrupt(receipt: HeldReceipt): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const flag = { ms: KEEP_DEADLINE_STOPPING, progress: "" };
    context.submit(this.#client, progressRequest(receipt, flag, ids.next()), () => {
      const ending = random.between(0, 9);
      if (ending === 0) return;
      if (ending === 1) {
        this.#work(receipt);
        return;
      }
      const release = {
        ms: random.pick(DELAYS_MS),
        usesRetryPolicy: random.chance(1, 2),
        isPostponed: false,
        isInterrupted: true,
        holdGroupMs: 0,
        failure: random.pick(FAILURES),
      };
      context.submit(
        this.#client,
        releaseJobRequest(receipt, release, ids.next()),
        () => undefined,
      );
    });
  }

  #revive(receipt: HeldReceipt, done: () => void): void {
    const { random, ids } = this.#client;
    const lease = { ...receipt, ms: random.pick(EXTENSIONS_MS), revives: true };
    this.#context.submit(
      this.#client,
      settleRequest("extend", receipt.queue, [lease], ids.next()),
      done,
    );
  }

  #deletesSlowly({ queue }: HeldReceipt): boolean {
    const { cluster, plan } = this.#context;
    const rate = plan.jobs?.rates.slowDelete ?? 0;
    const level = firstLevelWith("acceptsEarlierReceipts");
    return (
      rate > 0 &&
      cluster.views(queue.group).some(({ replica }) => replica.machine.level >= level) &&
      this.#happens(rate)
    );
  }

  /** Lets the lease expire or releases it, so that the delete finds the message in any later state. */
  #deleteSlowly(receipt: HeldReceipt): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const remove = (): void =>
      context.submit(this.#client, slowDeleteRequest(receipt, ids.next()), () => undefined);
    if (random.chance(1, 2)) context.later(LATE_MS, remove);
    else
      context.submit(this.#client, this.#release(receipt), () =>
        context.later(random.pick(WORK_MS), remove),
      );
  }

  #finish(receipt: HeldReceipt): Request {
    const { random, ids } = this.#client;
    if (this.#happens(this.#context.plan.rates.release)) return this.#release(receipt);
    if (this.#isThrottled(receipt)) return this.#postponeGroup(receipt);
    const length = this.#drawFollowUps();
    const heirs = this.#makeHeirs(receipt);
    if (length + heirs.length === 0 && random.chance(1, 2))
      return settleRequest("tombstone", receipt.queue, [receipt], ids.next());
    return completeRequest(receipt, this.#outputsOf(receipt, length, heirs), ids.next());
  }

  /** Returns the number of a job's follow-up messages, without its heir. */
  #drawFollowUps(): number {
    const rate = this.#context.plan.jobs?.rates.followUp ?? 0;
    return this.#happens(rate) ? this.#client.random.between(1, 3) : 0;
  }

  #outputsOf(receipt: HeldReceipt, length: number, heirs: readonly NewJob[]): FinishedJob {
    const followUps = Array.from({ length }, () =>
      this.#maker.make(this.#client.random.pick(this.#targets), "follow-up"),
    );
    const result = `result of ${receipt.body} with token ${receipt.token}`;
    return { receipt, result, followUps: [...followUps, ...heirs] };
  }

  /** Returns at most one heir. Occasionally it has nothing to inherit. */
  #makeHeirs({ hasPlace }: HeldReceipt): NewJob[] {
    const { plan, allowsFanIn } = this.#context;
    const rate = allowsFanIn ? (plan.jobs?.fanIn?.rates.heir ?? 0) : 0;
    if (!happens(this.#client, hasPlace ? rate : Math.floor(rate / 10))) return [];
    const heir = this.#maker.makeChild(this.#client.random.pick(this.#targets), "follow-up");
    return [{ inheritsParent: true, ...heir }];
  }

  get #targets(): KnownQueue[] {
    return [...this.#context.workQueues, ...this.#context.temporary];
  }

  #release(receipt: HeldReceipt): Request {
    const { random, ids } = this.#client;
    const { queue } = receipt;
    if (random.chance(1, 8)) return settleRequest("undelivered", queue, [receipt], ids.next());
    const holds = mayHold(receipt) && this.#happens(this.#context.plan.jobs?.rates.hold ?? 0);
    if (holds) this.#mayLift(receipt);
    const release = {
      ms: random.chance(1, 6) ? undefined : random.pick(DELAYS_MS),
      usesRetryPolicy: random.chance(1, 2),
      holdGroupMs: holds ? random.pick(HOLDS_MS) : 0,
      failure: random.pick(FAILURES),
    };
    const isPostponed =
      release.ms !== undefined &&
      receipt.token % POSTPONE_EVERY === 0 &&
      !this.#context.writesOldData;
    return releaseJobRequest(receipt, { isPostponed, ...release }, ids.next());
  }

  #isThrottled(receipt: HeldReceipt): boolean {
    const { allowsGroupControls, isWellBehaved, plan } = this.#context;
    const isPossible = allowsGroupControls && !isWellBehaved && mayHold(receipt);
    return isPossible && happens(this.#client, plan.jobs?.rates.throttled);
  }

  #postponeGroup(receipt: HeldReceipt): Request {
    const { random, ids } = this.#client;
    const ms = random.pick(HOLDS_MS);
    const release = { ms, holdGroupMs: ms, isPostponed: true, usesRetryPolicy: false, failure: "" };
    this.#mayLift(receipt);
    return releaseJobRequest(receipt, release, ids.next());
  }

  #mayLift({ queue: { id, parent = id }, body }: HeldReceipt): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const [queue, group] = [context.queues.find((each) => each.id === parent), groupIn(body)];
    if (queue === undefined || group === "" || !context.allowsGroupControls) return;
    if (!happens(this.#client, context.plan.jobs?.rates.lift)) return;
    const resume = changeGroupsRequest(queue, [{ group, action: "resume" }], ids.next());
    context.later(random.pick(LIFT_DELAYS_MS), () =>
      context.submit(this.#client, resume, () => undefined),
    );
  }

  #happens(rate: number): boolean {
    return !this.#context.isWellBehaved && this.#client.random.chance(rate, 10_000);
  }
}

function mayHold({ queue, body }: HeldReceipt): boolean {
  return queue.fifo === undefined || groupIn(body) === FIRST_GROUP;
}
