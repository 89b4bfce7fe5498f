/**
 * Does what the broker does when the handler of a child sends a parent: it claims a place in the child's own parent,
 * and sends the new parent with that place. The keys follow from the child's place, so a later delivery repeats the
 * claim, unless it skips the call.
 */
import type { Place } from "@kqueuey/queue";
import type { HeldReceipt } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import type { FlowRates } from "../jobs/fan-in-plan.ts";
import type { FanOutProducer } from "./fan-out-producer.ts";
import { claimRequest } from "./flow-requests.ts";

/** The place of a child, and the key of the parent that its handler sends. */
interface Join {
  readonly own: Place;
  readonly key: string;
}

const REMEMBERED_JOINS = 6;
/** This many claims need more than one block. */
const BURST_CLAIMS = 36;
/** Every child of a parent may use this key, so their claims race. */
const SHARED_KEY = "shared";

/** Serves all workers of a run. */
export class JoiningHandler {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #producer: FanOutProducer;
  readonly #rates: FlowRates;
  /** The latest calls of the handlers. */
  readonly #joins: Join[] = [];

  constructor(
    context: WorkloadContext,
    client: Client,
    producer: FanOutProducer,
    rates: FlowRates,
  ) {
    this.#context = context;
    this.#client = client;
    this.#producer = producer;
    this.#rates = rates;
  }

  /** Repeats earlier calls until the workload stops sending. */
  run(): void {
    const client = this.#client;
    this.#context.keepActing(client, (done) => {
      if (this.#joins.length > 0 && happens(client, this.#rates.repeat))
        this.#join(client.random.pick(this.#joins), () => undefined);
      done();
    });
  }

  /** Calls `done` when the worker can continue to process the child. A handler that crashes never calls it. */
  handle(receipt: HeldReceipt, done: () => void): void {
    const context = this.#context;
    const joins =
      context.isSending && context.allowsFlows && happens(this.#client, this.#rates.join);
    const own = joins ? this.#placeOf(receipt) : undefined;
    if (own === undefined) {
      done();
      return;
    }
    if (happens(this.#client, this.#rates.burst)) {
      for (let i = 0; i < BURST_CLAIMS; i++) this.#claim(own, `burst ${i}`, () => undefined);
    }
    const join = { own, key: this.#client.random.chance(1, 3) ? SHARED_KEY : `child ${own.index}` };
    if (this.#joins.push(join) > REMEMBERED_JOINS) this.#joins.shift();
    this.#join(join, done);
  }

  #join({ own, key }: Join, done: () => void): void {
    this.#claim(own, key, (index) => {
      if (index === undefined) done();
      else if (!happens(this.#client, this.#rates.lostSend)) this.#send({ ...own, index }, done);
      // A handler that catches the error of its send leaves the place pending, even after its own acknowledgement.
      else if (this.#client.random.chance(1, 3)) done();
    });
  }

  #placeOf({ queue, sequence }: HeldReceipt): Place | undefined {
    const machine = this.#context.cluster.leadingReplica(queue.group)?.machine;
    const peek = { order: "all", after: sequence - 1, limit: 1 } as const;
    const [view] = machine?.peek(queue.id, peek)?.messages ?? [];
    return view?.sequence === sequence ? view.job?.place : undefined;
  }

  /** `done` gets the index of the place, unless the claim was refused or the place is done. */
  #claim(own: Place, key: string, done: (index: number | undefined) => void): void {
    const context = this.#context;
    context.busy += 1;
    context.submit(this.#client, claimRequest(own, key), ({ response }) => {
      context.busy -= 1;
      const place = response.kind === "job" ? response.claimed?.place : undefined;
      done(place?.state === "done" ? undefined : place?.index);
    });
  }

  #send(place: Place, done: () => void): void {
    const context = this.#context;
    context.busy += 1;
    this.#producer.sendParent(place, () => {
      context.busy -= 1;
      done();
    });
  }
}
