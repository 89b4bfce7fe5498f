/** A simulated consumer that works off a backlog by the paths that store something: follow-ups and dead letters. */
import type { CallResult } from "../client-driver.ts";
import {
  type HeldReceipt,
  type KnownQueue,
  type Request,
  receiveRequest,
  settleRequest,
} from "../commands.ts";
import type { Client, WorkloadContext } from "../context.ts";
import { completeRequest } from "../jobs/job-requests.ts";
import { receiptsOf } from "../worker.ts";

const RECEIVE = { limit: 24, waitMs: 2_000 };
const PAUSE_MS = 50;
const RETRY_MS = 300;
/** One shipment may carry all dead letters, and it must fit into half of a small WAL segment. */
const DEAD_LETTERS_MAX = 4;
const DEAD_LETTER_EVERY = 13;

/** Receives from one queue until the run ends. It never gives up a job that it has finished. */
export class BacklogWorker {
  /** The number of messages that plain acknowledgements have deleted. */
  tombstones = 0;
  /** For each finished job that the cluster has refused and not accepted since, the reason. */
  readonly refused: Map<HeldReceipt, string> = new Map();
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #queue: KnownQueue;
  readonly #next: KnownQueue | undefined;
  #deadLetters = 0;

  /** `next` gets the follow-up messages. Without it, the worker only acknowledges. */
  constructor(context: WorkloadContext, client: Client, queue: KnownQueue, next?: KnownQueue) {
    this.#context = context;
    this.#client = client;
    this.#queue = queue;
    this.#next = next;
  }

  run(): void {
    const context = this.#context;
    const request = receiveRequest(this.#queue, RECEIVE, this.#client.ids.next());
    context.submit(this.#client, request, (result) =>
      this.#process(receiptsOf(this.#queue, result), () =>
        context.later(PAUSE_MS, () => this.run()),
      ),
    );
  }

  #process(receipts: readonly HeldReceipt[], done: () => void): void {
    const [first] = receipts;
    if (first === undefined) done();
    else if (this.#next === undefined) {
      const request = settleRequest("tombstone", first.queue, receipts, this.#client.ids.next());
      this.#finish(first, request, ({ response }) => {
        if (response.kind === "settled")
          this.tombstones += response.results.filter((result) => result === "ok").length;
        done();
      });
    } else {
      let left = receipts.length;
      for (const receipt of receipts) {
        this.#finish(receipt, this.#requestFor(receipt, this.#next), () => {
          left -= 1;
          if (left === 0) done();
        });
      }
    }
  }

  #requestFor(receipt: HeldReceipt, next: KnownQueue): Request {
    const id = this.#client.ids.next();
    if (receipt.sequence % DEAD_LETTER_EVERY === 0 && this.#deadLetters < DEAD_LETTERS_MAX) {
      this.#deadLetters += 1;
      return settleRequest("fail", receipt.queue, [{ failure: "invalid", ...receipt }], id);
    }
    const body = `after-${receipt.body}`;
    const followUps = [{ queue: next, body, group: undefined, delayMs: undefined }];
    return completeRequest(receipt, { result: `result of ${receipt.body}`, followUps }, id);
  }

  /** Repeats the request until the cluster has accepted it, as the client library does. */
  #finish(receipt: HeldReceipt, request: Request, done: (result: CallResult) => void): void {
    this.#context.submit(this.#client, request, (result) => {
      const { response, reply } = result;
      if (response.kind !== "rejected" && response.kind !== "unknown") {
        this.refused.delete(receipt);
        done(result);
        return;
      }
      if (response.kind === "rejected") this.refused.set(receipt, response.reason);
      else if (reply?.kind === "failed") this.refused.set(receipt, reply.code);
      this.#context.later(RETRY_MS, () => this.#finish(receipt, request, done));
    });
  }
}
