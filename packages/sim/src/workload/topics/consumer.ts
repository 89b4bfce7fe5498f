/** A simulated consumer of one subscribed queue. Some of its acknowledgements publish a follow-up message. */
import { encodeComplete, fencingToken, sequence } from "@kqueuey/queue";
import { crc32 } from "../../digests.ts";
import { type HeldReceipt, type Request, receiveRequest, settleRequest } from "../commands.ts";
import type { Client } from "../context.ts";
import { jobRequest } from "../jobs/job-requests.ts";
import { receiptsOf } from "../worker.ts";
import { MessageMaker } from "./message-maker.ts";
import { keysOf, topicRecordOf } from "./publish-request.ts";
import type { TopicContext } from "./topic-context.ts";
import type { SubscriberPlan } from "./topic-plan.ts";

const WAIT_MS = 1_000;
const RECEIVE_MAX = 10;
/** How often the consumer looks for its queue while that does not exist. */
const MISSING_POLL_MS = 200;

/** Receives from the queue that currently has its name, until the end of the run. */
export class Consumer {
  /** The number of messages that plain acknowledgements have deleted. */
  tombstones = 0;
  readonly #context: TopicContext;
  readonly #client: Client;
  readonly #plan: SubscriberPlan;
  readonly #maker: MessageMaker;

  constructor(context: TopicContext, client: Client, plan: SubscriberPlan) {
    this.#context = context;
    this.#client = client;
    this.#plan = plan;
    this.#maker = new MessageMaker(context, client);
  }

  run(): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const queue = context.findQueue(this.#plan.name);
    if (queue === undefined) {
      context.later(MISSING_POLL_MS, () => this.run());
      return;
    }
    const limit = context.isSending ? random.between(1, RECEIVE_MAX) : RECEIVE_MAX;
    const request = receiveRequest(queue, { limit, waitMs: WAIT_MS }, ids.next());
    context.call(this.#client, request, (result) => {
      this.#acknowledge(receiptsOf(queue, result));
      const pauseMs = context.isSending ? random.between(10, this.#plan.pauseMs) : 10;
      context.later(pauseMs, () => this.run());
    });
  }

  #acknowledge(receipts: readonly HeldReceipt[]): void {
    const context = this.#context;
    const plain: HeldReceipt[] = [];
    for (const receipt of receipts) {
      const followUp = this.#drawFollowUp(receipt);
      if (followUp === undefined) plain.push(receipt);
      else context.submit(this.#client, followUp, () => undefined);
    }
    const [first] = plain;
    if (first === undefined) return;
    const request = settleRequest("tombstone", first.queue, plain, this.#client.ids.next());
    context.submit(this.#client, request, ({ response }) => {
      if (response.kind === "settled")
        this.tombstones += response.results.filter((result) => result === "ok").length;
    });
  }

  #drawFollowUp(receipt: HeldReceipt): Request | undefined {
    const { isSending, topics, catalogue } = this.#context;
    const { random, ids } = this.#client;
    if (!isSending || !random.chance(topics.rates.followUp, 10_000)) return undefined;
    const topic = catalogue.subscriptions.topic(random.pick(topics.topics).name);
    if (topic === undefined) return undefined;
    const message = this.#maker.make("follow-up-event");
    const { delayMs, priority, ttlMs, cost } = message;
    const followUp = {
      target: topic.entry.queueId,
      isFifo: topics.isFifo,
      delayMs,
      priority,
      ttlMs,
      cost,
    };
    const fields = {
      lease: { sequence: sequence(receipt.sequence), token: fencingToken(receipt.token) },
      result: new Uint8Array(0),
      messages: [{ ...followUp, ...keysOf(message, topics.isFifo), ...topicRecordOf(message) }],
    };
    const request = jobRequest("complete", receipt.queue, ids.next(), (writer, target) =>
      encodeComplete(writer, { ...target, ...fields }, crc32),
    );
    const queue = receipt.queue.name;
    return {
      ...request,
      operation: { kind: "job", action: "complete", queue, published: [message] },
    };
  }
}
