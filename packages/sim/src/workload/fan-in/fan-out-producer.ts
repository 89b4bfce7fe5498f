/**
 * A simulated client that does what `fanOut` and the broker do: it sends a parent, resolves its id to an address, and
 * sends the children in batches. The batches also contain messages without a place, so that both kinds share pages.
 */
import {
  BLOCK_PLACES,
  CHILDREN_MAX,
  type ParentAddress,
  type Place,
  PRIORITIES,
} from "@kqueuey/queue";
import type { MessageId } from "../../history/event.ts";
import type { KnownQueue } from "../commands.ts";
import { type Client, happens, type WorkloadContext } from "../context.ts";
import type { FanInPlan } from "../jobs/fan-in-plan.ts";
import type { JobMaker } from "../jobs/job-maker.ts";
import { type NewJob, resultRequest, sendJobsRequest } from "../jobs/job-requests.ts";
import { retryDeadline } from "../repetition.ts";

/** A parent whose send has been confirmed. */
interface SentParent {
  readonly queue: KnownQueue;
  readonly id: MessageId;
  /** The places that get a child. */
  readonly indexes: readonly number[];
  /** If set, all children go to this queue, in large batches and without options. */
  readonly target?: KnownQueue | undefined;
}

const SPARSE_TOTALS = [BLOCK_PLACES + 1, 2 * BLOCK_PLACES, CHILDREN_MAX];
const WIDE_BATCH = 400;

/** Sends parents and their children until the workload stops sending. */
export class FanOutProducer {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #maker: JobMaker;
  readonly #plan: FanInPlan;
  #plainMade = 0;
  acknowledged = 0;

  constructor(context: WorkloadContext, client: Client, maker: JobMaker, plan: FanInPlan) {
    this.#context = context;
    this.#client = client;
    this.#maker = maker;
    this.#plan = plan;
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => {
      if (this.#context.allowsFanIn) this.sendParent(undefined, done);
      else done();
    });
  }

  /** Sends one parent with a child for each of its many places. */
  fanOutWide(target: KnownQueue, done: () => void): void {
    const total = this.#plan.wideChildren;
    this.#send(this.#makeParent(total, undefined), { indexes: upTo(total), target }, done);
  }

  /** Sends a parent, which is nested if it has a place, and then its children. */
  sendParent(place: Place | undefined, done: () => void): void {
    const { random } = this.#client;
    const isSparse = happens(this.#client, this.#plan.rates.sparse);
    const total = isSparse ? random.pick(SPARSE_TOTALS) : random.between(0, this.#plan.childrenMax);
    const indexes = isSparse ? [0, BLOCK_PLACES - 1, BLOCK_PLACES, total - 1] : upTo(total);
    this.#send(this.#makeParent(total, place), { indexes: random.shuffle(indexes) }, done);
  }

  #makeParent(children: number, place: Place | undefined): NewJob {
    const { workQueues, temporary } = this.#context;
    const standard = [...workQueues, ...temporary].filter(({ fifo }) => fifo === undefined);
    const job = this.#maker.makeWithoutSlot(this.#client.random.pick(standard), "send");
    const allowFailures = happens(this.#client, this.#plan.rates.allowFailures) || undefined;
    return {
      ...job,
      delayMs: undefined,
      retainsFromDue: undefined,
      children,
      allowFailures,
      place,
    };
  }

  #send(parent: NewJob, children: Pick<SentParent, "indexes" | "target">, done: () => void): void {
    const { queue } = parent;
    this.#submit(queue, [parent, ...this.#makeBystanders(queue)], ([id]) => {
      if (id === undefined) done();
      else this.#fanOut({ queue, id, ...children }, done);
    });
  }

  /** Resolves the parent, and sends its children unless it has ended. */
  #fanOut(parent: SentParent, done: () => void): void {
    const context = this.#context;
    const secret = context.cluster.leadingReplica()?.machine.secret;
    if (secret === undefined) {
      done();
      return;
    }
    const lookup = resultRequest(parent.queue, { messageId: parent.id, waitMs: 0 }, secret);
    context.submit(this.#client, lookup, ({ reply }) => {
      const address = reply?.kind === "result" ? reply.result?.waitingAt : undefined;
      if (address === undefined) done();
      else this.#sendChildren(parent, address, parent.indexes, done);
    });
  }

  #sendChildren(
    parent: SentParent,
    address: ParentAddress,
    indexes: readonly number[],
    done: () => void,
  ): void {
    const { plan, workQueues, temporary, isSending } = this.#context;
    const { random } = this.#client;
    const { target } = parent;
    const [first] = indexes;
    if (first === undefined) {
      done();
      return;
    }
    const length = target === undefined ? random.between(1, plan.sendMax) : WIDE_BATCH;
    const mayVary = target === undefined && isSending;
    const sendRest = (sent: number): void => {
      const restarts =
        mayVary && indexes.length <= 2 && happens(this.#client, this.#plan.rates.restart);
      if (restarts) this.#fanOut(parent, done);
      else this.#sendChildren(parent, address, indexes.slice(sent), done);
    };
    if (mayVary && happens(this.#client, this.#plan.rates.nested)) {
      this.sendParent({ index: first, ...address }, () => sendRest(1));
      return;
    }
    const queue = target ?? random.pick([...workQueues, ...temporary]);
    if (mayVary && this.#repairsIn(queue)) {
      const child = { ...this.#maker.makeInSlot(queue), place: { index: first, ...address } };
      this.#submit(queue, [{ needsFreeSlot: true, ...child }], () => sendRest(1));
      return;
    }
    const children = indexes.slice(0, length).map((index) => ({
      ...(target === undefined ? this.#maker.makeChild(queue, "send") : this.#makePlain(queue)),
      place: { index, ...address },
    }));
    const batch = random.shuffle([...children, ...this.#makeBystanders(queue)]);
    this.#submit(queue, batch, () => sendRest(length));
  }

  #repairsIn({ fifo, jobs }: KnownQueue): boolean {
    const { allowsFlows, plan } = this.#context;
    // A plan without slots may be short of memory, and the model cannot predict when a queue then refuses them.
    const hasSlots = fifo === undefined && !jobs?.isTemporary && plan.jobs?.rates.slot !== 0;
    return allowsFlows && hasSlots && happens(this.#client, this.#plan.flows?.repair);
  }

  /** Messages with nothing but a priority share one job record, which must never get a place. */
  #makeBystanders(queue: KnownQueue): NewJob[] {
    const { random } = this.#client;
    if (queue.fifo !== undefined || random.chance(1, 2)) return [];
    return [{ priority: random.pick(PRIORITIES), ...this.#makePlain(queue) }];
  }

  #makePlain(queue: KnownQueue): NewJob {
    this.#plainMade += 1;
    const body = `send-${this.#client.number}-plain-${this.#plainMade}`;
    return { queue, body, group: undefined, delayMs: undefined };
  }

  /** `done` gets no ids if the send may have failed. */
  #submit(
    queue: KnownQueue,
    jobs: readonly NewJob[],
    done: (ids: readonly MessageId[]) => void,
  ): void {
    const context = this.#context;
    context.submit(
      this.#client,
      sendJobsRequest(queue, jobs, this.#client.ids.next()),
      ({ response }) => {
        const ids = response.kind === "sent" ? response.messageIds : [];
        this.acknowledged += ids.length;
        done(ids);
      },
      { untilMs: retryDeadline(context) },
    );
  }
}

function upTo(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}
