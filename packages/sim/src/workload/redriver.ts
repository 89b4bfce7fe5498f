/**
 * A simulated client that prepares the cases in which a redrive must leave messages. In each round it creates a
 * dead-letter queue with two sources, and gives it a live message and letters of both. It may then lease a message and
 * delete a source before it redrives. No other client knows these queues, so the round ends by deleting them.
 */
import { DEFAULT_ATTRIBUTES } from "@kqueuey/queue";
import { type KnownQueue, receiveRequest } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import { createQueue, deleteQueue, kindOf } from "./create-queue.ts";
import { drawFifo } from "./fifo-plan.ts";
import { Mover } from "./mover.ts";
import { Sender } from "./sender.ts";

type Action = (done: () => void) => void;

const RECEIVE_LIMIT = 30;
/** How long a message of the dead-letter queue stays in flight. A FIFO redrive waits for that time. */
const HOLD_MS = 400;
/** The time for the dead letters to reach another Raft group. */
const ARRIVAL_MS = 100;
/** The longest time that a redrive gets before its queues are deleted. */
const REDRIVE_MS_MAX = 1_500;

/** Runs rounds until the workload stops sending. */
export class Redriver {
  readonly sender: Sender;
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #mover: Mover;
  #created = 0;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
    this.sender = new Sender(context, client);
    this.#mover = new Mover(context, client);
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => {
      const { random } = this.#client;
      const kind = random.chance(1, 4) ? { fifo: drawFifo(random) } : {};
      this.#create(kind, undefined, (store) => {
        if (store === undefined) done();
        else this.#runRound(store, done);
      });
    });
  }

  #runRound(store: KnownQueue, done: () => void): void {
    const context = this.#context;
    const { random } = this.#client;
    const sources: KnownQueue[] = [];
    const addSource: Action = (next) =>
      this.#create(store.fifo ? { fifo: store.fifo } : {}, store, (source) => {
        if (source === undefined) return next();
        sources.push(source);
        // A lease of 0 ms ends at once. A FIFO queue dead-letters the message only in the following receive.
        const receive = this.#receive(source, 0);
        inTurn([(sent) => this.sender.send(source, sent), receive, receive], next);
      });
    const deleteSource: Action = (next) => {
      const source = sources.shift();
      if (source === undefined) next();
      else deleteQueue(context, this.#client, source, next);
    };
    const sendLive: Action = (next) => this.sender.send(store, next);
    inTurn(
      [
        ...random.shuffle([addSource, addSource, sendLive]),
        (next) => context.later(ARRIVAL_MS, next),
        ...(random.chance(1, 2) ? [this.#receive(store, HOLD_MS)] : []),
        ...(random.chance(3, 4) ? [deleteSource] : []),
        (next) => this.#mover.start(store, next),
        (next) => context.later(random.between(ARRIVAL_MS, REDRIVE_MS_MAX), next),
        deleteSource,
        deleteSource,
        (next) => deleteQueue(context, this.#client, store, next),
      ],
      done,
    );
  }

  /** Calls `done` with undefined if it is unknown whether the queue was created. */
  #create(
    kind: Pick<KnownQueue, "fifo">,
    store: KnownQueue | undefined,
    done: (queue: KnownQueue | undefined) => void,
  ): void {
    const context = this.#context;
    const client = this.#client;
    this.#created += 1;
    const name = `redriven-${client.number}-${this.#created}`;
    const deadLetter = store && { queueId: store.id, group: store.group, maximumReceives: 1 };
    const attributes = { ...DEFAULT_ATTRIBUTES, ...kindOf(kind), deadLetter };
    const countMax = context.plan.partitions?.countMax;
    const partitions = countMax && client.random.between(1, countMax);
    const placement = context.drawPlacement(partitions, kind.fifo);
    const queue = { name, attributes, deadLetterQueue: store?.name, ...placement };
    createQueue(context, client, queue, (created) =>
      done(created && { name, ...created, ...kind, ...context.routing }),
    );
  }

  /** A receive with a lease takes one message, and one without a lease fails all that it finds. */
  #receive(queue: KnownQueue, leaseMs: number): Action {
    const options = { limit: leaseMs > 0 ? 1 : RECEIVE_LIMIT, waitMs: 0, leaseMs };
    return (next) => {
      const request = receiveRequest(queue, options, this.#client.ids.next());
      this.#context.submit(this.#client, request, next);
    };
  }
}

function inTurn([first, ...rest]: readonly Action[], done: () => void): void {
  if (first === undefined) done();
  else first(() => inTurn(rest, done));
}
