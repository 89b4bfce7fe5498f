/** A simulated client that sends messages with job options, and waits for the results of those that keep one. */
import type { MessageId } from "../../history/event.ts";
import { type KnownQueue, type Request, sendFifoRequest } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import { drawBatchKey, retryDeadline } from "../repetition.ts";
import { asKeyId, type NamedRequestId } from "../request-ids.ts";
import { standardSendRequest } from "../stored-batch.ts";
import type { JobMaker } from "./job-maker.ts";
import { type NewJob, resultRequest, sendJobsRequest } from "./job-requests.ts";

/** A send with a deduplication key gives up after this time, because the one that claimed the key may have hung up. */
const KEYED_MS = 1_000;
const RESULT_WAITS_MS = [0, 200, 1_500, 1_500];
/** The pauses before each lookup of one result. The last may come after the result has expired. */
const LOOKUP_PAUSES_MS = [0, 300];

/** Sends random batches until the workload stops sending. */
export class JobSender {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #maker: JobMaker;
  /** The message that was last looked up in each queue that may have partitions. */
  readonly #lastSought = new Map<number, MessageId>();
  acknowledged = 0;

  constructor(context: WorkloadContext, client: Client, maker: JobMaker) {
    this.#context = context;
    this.#client = client;
    this.#maker = maker;
  }

  run(): void {
    const context = this.#context;
    const { random } = this.#client;
    if (!context.isSending) return;
    const queue = random.pick(context.workQueues);
    const length = random.between(1, context.plan.sendMax);
    const isOwned = !context.writesOldData && happens(this.#client, context.plan.jobs?.rates.owned);
    const owner = isOwned ? `key-${this.#client.number}` : undefined;
    const jobs = Array.from({ length }, () => ({ owner, ...this.#maker.make(queue, "send") }));
    const untilMs = retryDeadline(context);
    const batch = drawBatchKey(context, this.#client, queue);
    const keyed = context.plan.partitions?.keyed ?? 0;
    if (keyed > 0 && queue.fifo === undefined && random.chance(keyed, 10_000))
      this.#sendKeyed(queue, untilMs);
    context.busy += 1;
    context.submit(
      this.#client,
      this.#requestFor(queue, jobs, batch?.id ?? this.#client.ids.next()),
      ({ response }) => {
        context.busy -= 1;
        const ids = response.kind === "sent" ? response.messageIds : [];
        this.acknowledged += ids.length;
        const kept = ids.filter((_, i) => jobs[i]?.keepResultMs !== undefined);
        if (kept.length > 0) this.#awaitResult(queue, random.pick(kept), LOOKUP_PAUSES_MS);
        context.later(random.between(0, context.plan.pauseMs), () => this.run());
      },
      batch?.repetition ?? { untilMs },
    );
  }

  /** Sends one body twice with a deduplication key, but with options that may lead to different partitions. */
  #sendKeyed(queue: KnownQueue, untilMs: number): void {
    const context = this.#context;
    const id = asKeyId(this.#client.ids.next());
    const first = this.#maker.make(queue, "send");
    const second = { ...this.#maker.make(queue, "send"), body: first.body, cost: first.cost };
    for (const job of [first, second]) {
      const done = (): void => {
        context.busy -= 1;
      };
      const repetition = {
        afterMs: KEYED_MS / 2,
        untilMs: Math.min(untilMs, context.cluster.world.nowMs + KEYED_MS),
      };
      context.busy += 1;
      context.submit(this.#client, sendJobsRequest(queue, [job], id), done, repetition);
    }
  }

  /** Like the broker, the client uses the older commands if no message has a job option. */
  #requestFor(queue: KnownQueue, jobs: readonly NewJob[], id: NamedRequestId): Request {
    if (jobs.some(hasJobOptions)) return sendJobsRequest(queue, jobs, id);
    if (queue.fifo !== undefined) {
      const grouped = jobs.map(({ body, owner, group = "" }) => ({
        body,
        sender: owner,
        group,
        deduplicationId: body,
      }));
      return sendFifoRequest(
        queue,
        grouped.map((message) => ({ bytes: 0, ...message })),
        id,
      );
    }
    const messages = jobs.map(({ body, owner, group, delayMs }) => ({
      body,
      sender: owner,
      bytes: 0,
      ...(group !== undefined && { group }),
      ...(delayMs !== undefined && { delayMs }),
    }));
    return standardSendRequest(this.#context, queue, messages, id);
  }

  #awaitResult(queue: KnownQueue, messageId: MessageId, pausesMs: readonly number[]): void {
    const context = this.#context;
    const [pauseMs, ...laterMs] = pausesMs;
    const secret = context.cluster.leadingReplica()?.machine.secret;
    if (pauseMs === undefined || secret === undefined) return;
    const waitMs = this.#client.random.pick(RESULT_WAITS_MS);
    const request = resultRequest(queue, { messageId, waitMs }, secret);
    context.later(pauseMs, () =>
      context.submit(this.#client, request, () => this.#awaitResult(queue, messageId, laterMs)),
    );
    if (queue.jobs?.isPartitionable !== true) return;
    const companion = this.#lastSought.get(queue.id);
    this.#lastSought.set(queue.id, messageId);
    if (companion === undefined || companion === messageId) return;
    const shared = resultRequest(queue, { messageId, companion, waitMs }, secret);
    context.later(pauseMs, () => context.submit(this.#client, shared, () => undefined));
  }
}

function hasJobOptions({ priority, ttlMs, slot, keepResultMs, cost }: NewJob): boolean {
  return (priority ?? ttlMs ?? slot ?? keepResultMs ?? cost) !== undefined;
}
