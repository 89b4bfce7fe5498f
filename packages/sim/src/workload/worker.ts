/**
 * A simulated consumer that receives, processes and tombstones (acknowledges) messages. Occasionally it is late,
 * releases messages, extends its leases, abandons a batch, or presents invalid receipts.
 */
import { must } from "@kqueuey/base";
import type { ClientResponse, SettleAction } from "../history/event.ts";
import type { CallResult } from "./client-driver.ts";
import type { HeldReceipt, KnownQueue, PresentedLease, ReceiveOptions } from "./commands.ts";
import { partitionOf, receiveRequest, settleRequest } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";

const DRAIN_LIMIT = 100;
const DRAIN_WAIT_MS = 500;
const WORK_MS_MAX = 30;
/**
 * Lease durations. A receive with a lease of 0 ms returns a receipt but leaves the message visible. An extension to 0
 * ms releases the message.
 */
const LEASES_MS = [0, 1, 40, 300, 1_500, 4_000];
const FAILURES: readonly string[] = ["", "a time-out", "no such order", "ü".repeat(128)];
const RELEASE_DELAYS_MS = [0, 0, 20, 500, 2_000];
const FORGED_BODY = "";
/** The maximum number of calls with one attempt id, and the possible pauses between them. */
const CALLS_PER_ATTEMPT_MAX = 3;
const RETRY_PAUSES_MS = [0, 10, 100, 900];

/** Receives and acknowledges messages until the run ends. */
export class Worker {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  /** The number of successful tombstones. */
  tombstones = 0;
  #attempts = 0;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  run(): void {
    const context = this.#context;
    const { random } = this.#client;
    const queue = this.#pickQueue();
    const plain = this.#options(queue);
    const options = context.isFlagged(plain.limit) ? { claimsLastAttempts: true, ...plain } : plain;
    const isAttempt =
      !context.isWellBehaved &&
      queue.fifo !== undefined &&
      random.chance(queue.fifo.attempts, 10_000);
    if (isAttempt)
      this.#receive(queue, { ...options, attempt: this.#nameAttempt() }, CALLS_PER_ATTEMPT_MAX);
    else this.#receive(queue, options, 1);
  }

  #nameAttempt(): string {
    this.#attempts += 1;
    return `a${this.#client.number}-${this.#attempts}`;
  }

  /** `callsLeft` is the number of calls left for this attempt id. Only the last call's messages are processed. */
  #receive(queue: KnownQueue, options: ReceiveOptions, callsLeft: number): void {
    const context = this.#context;
    const { random } = this.#client;
    const request = receiveRequest(queue, options, this.#client.ids.next());
    context.submit(this.#client, request, (result) => {
      if (callsLeft > 1 && !context.isWellBehaved && random.chance(2, 3)) {
        const pauseMs = random.pick(RETRY_PAUSES_MS);
        context.later(pauseMs, () => this.#receive(queue, options, callsLeft - 1));
        return;
      }
      const receipts = receiptsOf(queue, result).map((each) => ({
        isFlagged: context.isFlagged(each.token),
        ...each,
      }));
      const workMs = random.between(0, WORK_MS_MAX);
      if (receipts[0] === undefined) context.later(workMs, () => this.#misbehave());
      else this.#work(receipts[0].queue, receipts, workMs);
    });
  }

  #pickQueue(): KnownQueue {
    const { random } = this.#client;
    const { temporary, queues, isWellBehaved } = this.#context;
    if (isWellBehaved) return random.pick([...queues, ...temporary]);
    return temporary.length > 0 && random.chance(1, 8)
      ? random.pick(temporary)
      : random.pick(queues);
  }

  #options(queue: KnownQueue): ReceiveOptions {
    const { random } = this.#client;
    const { plan, isWellBehaved } = this.#context;
    if (isWellBehaved) return { limit: DRAIN_LIMIT, waitMs: DRAIN_WAIT_MS };
    const limit = random.between(1, plan.receiveMax);
    const waitMs = random.pick([0, Math.min(100, plan.waitMsMax), plan.waitMsMax]);
    const leaseMs = random.chance(plan.rates.ownLease, 10_000) ? random.pick(LEASES_MS) : undefined;
    return { limit, waitMs, ...(leaseMs === undefined ? {} : { leaseMs }), ...this.#bound(queue) };
  }

  #bound({ fifo }: KnownQueue): Pick<ReceiveOptions, "inFlightMax"> {
    const { rare } = this.#context.plan;
    if (rare === undefined || fifo !== undefined) return {};
    const isBounded = this.#client.random.chance(rare.bounded, 10_000);
    return isBounded ? { inFlightMax: rare.inFlightMax } : {};
  }

  #work(queue: KnownQueue, receipts: readonly HeldReceipt[], workMs: number): void {
    const context = this.#context;
    const { random } = this.#client;
    const { rates, queues, rare } = context.plan;
    const happens = (rate: number): boolean =>
      !context.isWellBehaved && random.chance(rate, 10_000);
    if (rare !== undefined && happens(rare.revive)) {
      this.#revive(queue, receipts, workMs);
    } else if (happens(rates.abandon)) {
      context.discard(receipts);
      context.later(workMs, () => this.#misbehave());
    } else if (happens(rates.release)) {
      // Messages whose processing never began are returned as undelivered, which restores their receive count.
      const isBegun = random.chance(1, 2);
      const leases = isBegun
        ? receipts.map((each) => ({ ...each, ms: random.pick(RELEASE_DELAYS_MS) }))
        : receipts;
      if (isBegun && random.chance(1, 2)) {
        this.#fail(queue, receipts, workMs);
        return;
      }
      const action = isBegun ? "release" : "undelivered";
      context.later(workMs, () => this.#settle(action, queue, leases));
    } else if (happens(rates.late)) {
      const timeoutMs = queues[0]?.visibilityTimeoutMs ?? 0;
      context.later(2 * timeoutMs + workMs, () => this.#settle("tombstone", queue, receipts));
    } else if (happens(rates.extend)) {
      const leases = receipts.map((each) => ({ ...each, ms: random.pick(LEASES_MS) }));
      const extend = settleRequest("extend", queue, leases, this.#client.ids.next());
      context.later(workMs, () => {
        context.submit(this.#client, extend, () => this.#settle("tombstone", queue, receipts));
      });
    } else {
      context.later(workMs, () => this.#settle("tombstone", queue, receipts));
    }
  }

  /** Reports a processing error for each message, with a retry delay or as a permanent failure. */
  #fail(queue: KnownQueue, receipts: readonly HeldReceipt[], workMs: number): void {
    const context = this.#context;
    const { random } = this.#client;
    const leases = receipts.map((each) => ({
      ...each,
      ...(random.chance(1, 4) ? {} : { ms: random.pick(RELEASE_DELAYS_MS) }),
      failure: random.pick(FAILURES),
    }));
    context.later(workMs, () => this.#settle("fail", queue, leases));
  }

  /** Waits until the leases have expired, tries to extend them anyway, and then tombstones the messages. */
  #revive(queue: KnownQueue, receipts: readonly HeldReceipt[], workMs: number): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const timeoutMs = context.plan.queues[0]?.visibilityTimeoutMs ?? 0;
    const leases = receipts.map((each) => ({
      ...each,
      ms: random.pick(LEASES_MS),
      revives: true,
    }));
    context.later(timeoutMs + workMs, () => {
      const extend = settleRequest("extend", queue, leases, ids.next());
      context.submit(this.#client, extend, () => {
        context.later(workMs, () => this.#settle("tombstone", queue, receipts));
      });
    });
  }

  #settle(action: SettleAction, queue: KnownQueue, leases: readonly PresentedLease[]): void {
    const context = this.#context;
    const usesRanges = action === "tombstone" && leases.length > 1 && !context.writesOldData;
    const kind = usesRanges ? "tombstoneRanges" : action;
    const request = settleRequest(kind, queue, leases, this.#client.ids.next());
    context.submit(this.#client, request, ({ response }) => {
      if (action === "tombstone") this.tombstones += successCount(response);
      context.discard(leases);
      this.#misbehave();
    });
  }

  /** Occasionally presents a stale or forged receipt, then continues with the next receive. */
  #misbehave(): void {
    const context = this.#context;
    const { random } = this.#client;
    if (context.isWellBehaved || !random.chance(context.plan.rates.forged, 10_000)) {
      this.run();
      return;
    }
    const receipt = this.#invalidReceipt();
    const action = random.pick(["tombstone", "extend", "release", "undelivered"] as const);
    const timed = action === "extend" || action === "release";
    const lease = {
      ...receipt,
      ...(timed ? { ms: random.pick(LEASES_MS) } : {}),
      ...(context.plan.rare === undefined ? {} : { revives: random.chance(1, 2) }),
    };
    const request = settleRequest(action, receipt.queue, [lease], this.#client.ids.next());
    context.submit(this.#client, request, ({ response }) => {
      if (action === "tombstone") this.tombstones += successCount(response);
      this.run();
    });
  }

  #invalidReceipt(): HeldReceipt {
    const { random } = this.#client;
    const { used, queues } = this.#context;
    if (used.length > 0 && random.chance(2, 3)) return random.pick(used);
    const near = used.length > 0 ? random.pick(used) : undefined;
    return {
      queue: near?.queue ?? random.pick(queues),
      body: FORGED_BODY,
      sequence: near?.sequence ?? random.between(1, 1_000),
      // No queue makes this many grants in one run.
      token: 1_000_000_000 + random.between(1, 1_000),
    };
  }
}

function successCount(response: ClientResponse): number {
  return response.kind === "settled" ? response.results.filter((each) => each === "ok").length : 0;
}

/** Returns the receipts of a response. They name the partition that made the grant. */
export function receiptsOf(
  source: KnownQueue,
  { response, reply, group }: CallResult,
): HeldReceipt[] {
  if (response.kind !== "granted" || reply?.kind !== "granted") return [];
  const { grant } = reply;
  const queue = partitionOf(source, { queueId: grant.queueId, group });
  return response.messages.map((message, i) => ({
    queue,
    body: message.body,
    sequence: must(grant.sequences[i], "a sequence for each message"),
    token: message.token,
    hasPlace: message.hasPlace,
  }));
}
