/**
 * A simulated client that prepares the cases in which a redrive must leave messages. In each round it creates a
 * dead-letter queue with two sources, and gives it a live message and letters of both. It may then lease a message,
 * delete a source and limit the length of a source before it redrives. No other client knows these queues, so the round
 * ends by deleting them.
 */
import { DEFAULT_ATTRIBUTES, firstLevelWith, queueId } from "@kqueuey/queue";
import { setRequest } from "./admin-requests.ts";
import { type KnownQueue, receiveRequest } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import { createQueue, deleteQueue, kindOf } from "./create-queue.ts";
import { drawFifo } from "./fifo-plan.ts";
import { Mover } from "./mover.ts";
import type { Route } from "./redrive-plans.ts";
import { Sender } from "./sender.ts";

type Action = (done: () => void) => void;

/** The start of the names of the client's queues. */
export const REDRIVEN_PREFIX = "redriven-";

const RECEIVE_LIMIT = 30;
/** With this many groups and sends, the group of a leased letter usually has later letters, and other groups do too. */
const FIFO_GROUPS = 2;
const FIFO_SENDS = 3;
/** How long a message of the dead-letter queue stays in flight. Its FIFO group waits for that time. */
const HOLD_MS = 400;
/** The lease of the last round outlasts its redrive, which therefore has to report the letter. */
const LAST_HOLD_MS = 2_000;
/** The time for the dead letters to reach another Raft group. */
const ARRIVAL_MS = 100;
/** The longest time that a redrive gets before its full source gets room, and again before its queues are deleted. */
const REDRIVE_MS_MAX = 750;

/** Runs rounds until the workload stops sending, and then a last one. */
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
    const context = this.#context;
    context.keepActing(this.#client, (done) => {
      const { random } = this.#client;
      const kind = random.chance(1, 3)
        ? { fifo: { ...drawFifo(random), groups: FIFO_GROUPS } }
        : {};
      const endRound = (): void => (context.isSending ? done() : this.#runLastRound(done));
      this.#create(kind, undefined, (store) => {
        if (store === undefined) endRound();
        else this.#runRound(store, endRound);
      });
    });
  }

  #runRound(store: KnownQueue, done: () => void): void {
    const context = this.#context;
    const { random } = this.#client;
    const sources: KnownQueue[] = [];
    const addSource = this.#addSource(store, sources);
    const deleteSource = this.#deleteSource(sources);
    const sendLive: Action = (next) => this.sender.send(store, next);
    const wait: Action = (next) => context.later(random.between(ARRIVAL_MS, REDRIVE_MS_MAX), next);
    const level = context.cluster.leadingReplica()?.machine.level ?? 0;
    // A partitioned queue cannot have a maximum length.
    const mayLimit = level >= firstLevelWith("redrivesSkip") && !context.plan.partitions;
    const isLimited = mayLimit && random.chance(2, 3);
    const limitSource = (maxMessages: number): Action[] =>
      isLimited ? [(next) => this.#limit(sources[0], maxMessages, next)] : [];
    inTurn(
      [
        ...random.shuffle([addSource, addSource, sendLive]),
        (next) => context.later(ARRIVAL_MS, next),
        ...(store.fifo || random.chance(1, 2) ? [this.#receive(store, HOLD_MS)] : []),
        ...(random.chance(1, 2) ? [deleteSource] : []),
        ...limitSource(1),
        (next) => this.#mover.start(store, next),
        wait,
        ...limitSource(random.pick([0, 3])),
        wait,
        ...limitSource(0),
        deleteSource,
        deleteSource,
        (next) => deleteQueue(context, this.#client, store, next),
      ],
      done,
    );
  }

  /**
   * Redrives a standard queue that has a letter in flight and the letters of two deleted sources, of which the plan
   * knows only one to be deleted. A run has time for only one or two random rounds, and they leave such letters so
   * rarely that a campaign could otherwise miss a reason.
   */
  #runLastRound(done: () => void): void {
    const context = this.#context;
    const kept: KnownQueue[] = [];
    const deleted: KnownQueue[] = [];
    let knownAsDeleted: number | undefined;
    const routeOf = (source: number): Route =>
      source === knownAsDeleted ? "source-deleted" : queueId(source);
    this.#create({}, undefined, (store) => {
      if (store === undefined) return done();
      inTurn(
        [
          this.#addSource(store, kept),
          this.#addSource(store, deleted),
          this.#addSource(store, deleted),
          (next) => {
            knownAsDeleted = deleted[0]?.id;
            context.later(ARRIVAL_MS, next);
          },
          this.#receive(store, LAST_HOLD_MS),
          this.#deleteSource(deleted),
          this.#deleteSource(deleted),
          (next) => this.#mover.start(store, next, { routeOf }),
          (next) => context.later(REDRIVE_MS_MAX, next),
          this.#deleteSource(kept),
          (next) => deleteQueue(context, this.#client, store, next),
        ],
        done,
      );
    });
  }

  /** Creates a source of `store`, appends it to `sources`, and turns its messages into dead letters. */
  #addSource(store: KnownQueue, sources: KnownQueue[]): Action {
    return (next) =>
      this.#create(store.fifo ? { fifo: store.fifo } : {}, store, (source) => {
        if (source === undefined) return next();
        sources.push(source);
        // A lease of 0 ms ends at once. A FIFO queue dead-letters the message only in the following receive.
        const receive = this.#receive(source, 0);
        const send: Action = (sent) => this.sender.send(source, sent);
        const sends = new Array<Action>(store.fifo ? FIFO_SENDS : 1).fill(send);
        inTurn([...sends, receive, receive], next);
      });
  }

  /** Deletes the first of `sources`, if there is one. */
  #deleteSource(sources: KnownQueue[]): Action {
    return (next) => {
      const source = sources.shift();
      if (source === undefined) next();
      else deleteQueue(this.#context, this.#client, source, next);
    };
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
    const name = `${REDRIVEN_PREFIX}${client.number}-${this.#created}`;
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

  /** Sets the maximum length of a queue, or removes it with 0. */
  #limit(queue: KnownQueue | undefined, maxMessages: number, done: () => void): void {
    const context = this.#context;
    if (queue === undefined) {
      done();
      return;
    }
    const request = setRequest(queue, { jobs: { maxMessages } }, this.#client.ids.next());
    context.submit(this.#client, request, ({ response }) => {
      // The deletions that end the round can fail too, and a redrive would then wait for room for ever.
      if (maxMessages === 0 && response.kind === "unknown") this.#limit(queue, 0, done);
      else done();
    });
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
