/** A simulated client that sends batches of messages, each with a unique body. */
import type { NewMessage } from "../history/event.ts";
import type { CallResult } from "./client-driver.ts";
import { type GroupedMessage, type KnownQueue, type Request, sendFifoRequest } from "./commands.ts";
import type { Client, Repetition, UsedId, WorkloadContext } from "./context.ts";
import { callKeyed } from "./keyed-call.ts";
import type { FairPlan, FifoPlan } from "./plan.ts";
import { drawBatchKey, drawLateRepetition, retryDeadline } from "./repetition.ts";
import { asKeyId, type NamedRequestId } from "./request-ids.ts";
import { standardSendRequest } from "./stored-batch.ts";

const SMALLEST_BODY_BYTES = 16;
/** The number of deduplication ids per queue that are kept for reuse. */
const USED_IDS_MAX = 64;
/** The high-volume ("loud") message group alternates between active and inactive periods of this length. */
const LOUD_MS = 1_500;
const DELAYS_MS = [0, 1, 50, 300, 1_000, 2_500];

/** Sends random batches until the workload stops sending. */
export class Sender {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  #sent = 0;
  /** When the oldest deduplication id of the batch being built was first used. */
  #firstUseMs = 0;
  acknowledged = 0;
  /** The number of messages rejected because the disk was full. */
  rejected = 0;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  run(): void {
    const context = this.#context;
    if (!context.isSending) return;
    context.busy += 1;
    this.send(this.#pickQueue(), () => {
      context.busy -= 1;
      context.later(this.#client.random.between(0, context.plan.pauseMs), () => this.run());
    });
  }

  /** Sends one batch. */
  send(queue: KnownQueue, sent: () => void): void {
    const context = this.#context;
    const count = this.#client.random.between(1, context.plan.sendMax);
    const { request, repetition } = this.#sendFor(queue, count);
    const done = ({ response }: CallResult): void => {
      if (response.kind === "sent") this.acknowledged += count;
      else if (response.kind === "rejected" && response.reason === "STORAGE_FULL")
        this.rejected += count;
      sent();
    };
    context.submit(this.#client, request, done, repetition);
  }

  #sendFor(queue: KnownQueue, count: number): { request: Request; repetition: Repetition } {
    const context = this.#context;
    const { random, ids } = this.#client;
    const { partitions } = context.plan;
    if (
      partitions !== undefined &&
      queue.fifo === undefined &&
      random.chance(partitions.keyed, 10_000)
    ) {
      const messages = Array.from({ length: count }, () => this.#makeMessage());
      const request = standardSendRequest(context, queue, messages, asKeyId(ids.next()));
      return {
        request: { perform: callKeyed, ...request },
        repetition: drawLateRepetition(context, this.#client),
      };
    }
    this.#firstUseMs = context.cluster.world.nowMs;
    const batch = drawBatchKey(context, this.#client, queue);
    const request = this.#requestFor(queue, count, batch?.id);
    return {
      request,
      repetition: batch?.repetition ?? { untilMs: retryDeadline(context, this.#firstUseMs) },
    };
  }

  /** Picks any queue except a dead-letter queue, and occasionally a temporary queue. */
  #pickQueue(): KnownQueue {
    const { random } = this.#client;
    const { temporary, workQueues } = this.#context;
    if (temporary.length > 0 && random.chance(1, 8)) return random.pick(temporary);
    return random.pick(workQueues);
  }

  #requestFor(queue: KnownQueue, count: number, batchId: NamedRequestId | undefined): Request {
    const id = batchId ?? this.#client.ids.next();
    const { fifo, fair } = queue;
    const length = { length: count };
    if (fair !== undefined) {
      const isLoud = this.#isLoud(fair);
      const messages = Array.from(length, () => this.#makeForTenant(fair, isLoud));
      return standardSendRequest(this.#context, queue, messages, id);
    }
    if (fifo === undefined) {
      const messages = Array.from(length, () => this.#makeMessage());
      return standardSendRequest(this.#context, queue, messages, id);
    }
    // A batch key outlasts the window of deduplication ids, so its batch shares no id with another send.
    const used = batchId === undefined ? this.#context.deduplicationIdsOf(queue) : [];
    const messages = Array.from(length, () => this.#makeGrouped(used, fifo));
    return sendFifoRequest(queue, messages, id);
  }

  #makeMessage(): { body: string; bytes: number; delayMs?: number } {
    const { random } = this.#client;
    const { rates } = this.#context.plan;
    const message = this.#makeBody();
    return random.chance(rates.delayed, 10_000)
      ? { ...message, delayMs: random.pick(DELAYS_MS) }
      : message;
  }

  #isLoud({ loud }: FairPlan): boolean {
    const { nowMs } = this.#context.cluster.world;
    return nowMs % (2 * LOUD_MS) < LOUD_MS && this.#client.random.chance(loud, 10_000);
  }

  /** Creates a message for a fair queue, with or without a message group. */
  #makeForTenant(fair: FairPlan, isLoud: boolean): NewMessage & { readonly bytes: number } {
    const { random } = this.#client;
    const message = this.#makeMessage();
    if (isLoud) return { ...message, group: "loud" };
    if (random.chance(fair.ungrouped, 10_000)) return message;
    return { ...message, group: `t${random.between(1, fair.groups)}` };
  }

  #makeBody(): { readonly body: string; readonly bytes: number } {
    this.#sent += 1;
    const body = `m${this.#client.number}-${this.#sent}`;
    const { bodyBytesMax } = this.#context.plan;
    return { body, bytes: this.#client.random.between(SMALLEST_BODY_BYTES, bodyBytesMax) };
  }

  /** Creates a FIFO message with a new deduplication id, or with a reused one in the same or another group. */
  #makeGrouped(used: UsedId[], fifo: FifoPlan): GroupedMessage {
    const { random } = this.#client;
    const message = this.#makeBody();
    const group = `g${random.between(1, fifo.groups)}`;
    const { nowMs } = this.#context.cluster.world;
    const windowMs =
      this.#context.plan.partitions?.drainWindows?.retryMs ?? Number.POSITIVE_INFINITY;
    // The other half of the window is left for the retries of this send.
    const usable = used.filter(({ firstUsedAtMs }) => nowMs - firstUsedAtMs < windowMs / 2);
    if (usable.length > 0 && random.chance(fifo.repeatedIds, 10_000)) {
      const { firstUsedAtMs, ...before } = random.pick(usable);
      this.#firstUseMs = Math.min(this.#firstUseMs, firstUsedAtMs);
      return { ...message, ...before, ...(random.chance(1, 3) ? { group } : {}) };
    }
    const id = { group, deduplicationId: `d-${message.body}` };
    // Replace ids only occasionally, so that some are reused much later.
    const use = { firstUsedAtMs: nowMs, ...id };
    if (used.length < USED_IDS_MAX) used.push(use);
    else if (random.chance(1, 4)) used[random.between(0, USED_IDS_MAX - 1)] = use;
    return { ...message, ...id };
  }
}
