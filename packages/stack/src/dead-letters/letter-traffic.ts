/**
 * Fills the dead-letter queues with letters, and with messages that only look like letters. Every message has an
 * attribute, and every failure a text, that names a queue other than its source. Each method returns once the ledger
 * describes the cluster again.
 */
import type { NewQueueAttributes } from "@kqueuey/client";
import { unfinished } from "@kqueuey/sim";
import type { Check } from "../checks/findings.ts";
import type { LetterContext, Role } from "./letter-context.ts";
import type { Owner } from "./letter-ledger.ts";

/** The queues in which messages fail. */
export const SOURCES = ["alpha", "beta", "gamma"] as const;

/** One of those queues. */
export type Source = (typeof SOURCES)[number];

/** With a second attempt, a message does not become a dead letter unnoticed if a response with its lease is lost. */
const ATTEMPTS = 2;
const LEASE_MS = 1_000;
/** A message that the application holds in the store stays in flight for the rest of the run. */
const HOLD_MS = 12 * 3_600_000;
const MESSAGE_BYTES_MAX = 1_024;
const POLL_MS = 50;
const POLL_MS_MAX = 2_000;
const WAIT_MS_MAX = 120_000;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;

/** Creates the application's queues, and causes everything that happens to them apart from the operator's actions. */
export class LetterTraffic {
  readonly #context: LetterContext;
  readonly #owners: Record<Source, Owner>;
  #ownerOfCopies: Owner;
  #repartitions = 0;

  constructor(context: LetterContext) {
    this.#context = context;
    const ownerOf = (role: Source): Owner => ({ name: context.nameOf(role), isDeleted: false });
    this.#owners = { alpha: ownerOf("alpha"), beta: ownerOf("beta"), gamma: ownerOf("gamma") };
    this.#ownerOfCopies = { ...ownerOf("alpha"), isOfCopies: true };
  }

  async setUp(): Promise<void> {
    const context = this.#context;
    await Promise.all([this.#create("store", {}), this.#create("spare", {})]);
    await Promise.all(SOURCES.map((source) => this.#createSource(source)));
    const news = context.client.topic(context.nameOf("news"));
    await Promise.all([
      this.#subscribe(),
      news.subscribe(context.nameOf("store"), { envelope: true }),
    ]);
  }

  /** Returns the queue that stores the dead letters of a source. */
  storeOf(source: Source): string {
    return this.#context.nameOf(source === "gamma" ? "managed" : "store");
  }

  /** Sends new messages to a source, and fails all its messages, including those that a redrive has returned. */
  async failMessages(source: Source): Promise<void> {
    const { client, ledger, random } = this.#context;
    const owner = this.#owners[source];
    const queue = client.queue(owner.name);
    const labels = Array.from({ length: random.between(1, 3) }, () => ledger.add(owner.name));
    await queue.sendBatch(labels.map((label) => this.#messageOf(label, source)));
    const error = `the subscribed queue ${this.#otherThan(source)} was full`;
    for (const stay of ledger.in(owner.name)) ledger.move(stay, this.storeOf(source), owner);
    await this.waitFor(async () => {
      for (;;) {
        const messages = await queue.receive({ maxMessages: 10, waitMs: 0 });
        if (messages.length === 0) break;
        await queue.release(messages, { error });
      }
      return (
        (await this.#context.compare(owner.name)) ?? this.#context.compare(this.storeOf(source))
      );
    });
  }

  /** Sends a message to a dead-letter queue. It is a live message in the store, and a letter in the managed queue. */
  async sendToStore(source: Source): Promise<void> {
    const { client, ledger } = this.#context;
    const store = this.storeOf(source);
    const label = ledger.add(store, source === "gamma" ? this.#owners.gamma : undefined);
    await client.queue(store).send(this.#messageOf(label, source));
  }

  /** Publishes a message whose copy ends in the store: as a dead letter of `alpha`, or as a live message. */
  async publish(topic: "events" | "news"): Promise<void> {
    const context = this.#context;
    const store = context.nameOf("store");
    const label = context.ledger.add(store, topic === "events" ? this.#ownerOfCopies : undefined);
    const message = this.#messageOf(label.padEnd(MESSAGE_BYTES_MAX + 1, "."), "alpha");
    await context.client.topic(context.nameOf(topic)).publish(message);
    await this.waitFor(() => context.compare(store));
  }

  /** Deletes `beta`, and creates it again. The new queue inherits no dead letter. */
  async recreateSource(): Promise<void> {
    const { client, ledger } = this.#context;
    const owner = this.#owners.beta;
    await client.deleteQueue(owner.name);
    owner.isDeleted = true;
    for (const stay of ledger.in(owner.name)) ledger.remove(stay);
    await this.#createSource("beta");
    this.#owners.beta = { name: owner.name, isDeleted: false };
  }

  /** Replaces the subscription of `alpha`. A raw copy then has a deleted source, and one with an envelope is live. */
  async resubscribe(): Promise<void> {
    const context = this.#context;
    const owner = this.#ownerOfCopies;
    await context.client.topic(context.nameOf("events")).unsubscribe(owner.name);
    await this.#subscribe();
    this.#ownerOfCopies = { ...owner };
    owner.isDeleted = true;
    for (const stay of context.plan.hasEnvelopes ? context.ledger.in(context.nameOf("store")) : [])
      if (stay.owner === owner) context.ledger.move(stay, stay.queue);
  }

  /** Receives messages from the store, and keeps them. A FIFO redrive would wait for those messages for ever. */
  async holdMessages(maxMessages: number): Promise<void> {
    const context = this.#context;
    if (context.plan.isFifo) return;
    const options = { maxMessages, waitMs: 0, visibilityTimeoutMs: HOLD_MS };
    await context.client.queue(context.nameOf("store")).receive(options);
  }

  /** Makes `alpha` full. Only a queue with one partition can have a maximum length. */
  async fillAlpha(): Promise<void> {
    const { client, ledger } = this.#context;
    const { name } = this.#owners.alpha;
    await client.queue(name).send(this.#messageOf(ledger.add(name), "alpha"));
    await client.setQueueAttributes(name, { maxMessages: 1 });
  }

  /** Gives the store new partitions, once. Its letters stay in the old ones. */
  async repartitionStore(): Promise<void> {
    const context = this.#context;
    if (this.#repartitions++ > 0) return;
    const partitions = context.plan.partitions + 1;
    await context.client.setQueueAttributes(context.nameOf("store"), { partitions });
  }

  /** Repeats `describePending` until it returns undefined. */
  async waitFor(
    describePending: () => Promise<string | undefined>,
    check: Check = "letter-counts",
  ): Promise<void> {
    const context = this.#context;
    const endMs = context.stack.nowMs + WAIT_MS_MAX;
    for (let pauseMs = POLL_MS; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      const pending = await describePending();
      if (pending === undefined) return;
      if (context.stack.nowMs >= endMs) context.fail(check, unfinished(pending));
      await context.stack.sleep(pauseMs);
    }
  }

  #createSource(source: Source): Promise<void> {
    const deadLetter = { queue: this.storeOf(source), maximumReceives: ATTEMPTS };
    return this.#create(source, {
      ...(source === "gamma" ? { attempts: ATTEMPTS } : { deadLetter }),
      visibilityTimeoutMs: LEASE_MS,
      maximumMessageBytes: MESSAGE_BYTES_MAX,
    });
  }

  async #create(role: Role, given: NewQueueAttributes): Promise<void> {
    const context = this.#context;
    const { partitions, isFifo } = context.plan;
    const attributes = { ...given, partitions, ...(isFifo && { fifo: FIFO }) };
    await context.client.createQueue(context.nameOf(role), { attributes });
  }

  async #subscribe(): Promise<void> {
    const context = this.#context;
    await context.client.topic(context.nameOf("events")).subscribe(context.nameOf("alpha"), {
      deadLetterQueue: context.nameOf("store"),
      envelope: context.plan.hasEnvelopes,
    });
  }

  #messageOf(body: string, source: Source) {
    const { plan, random } = this.#context;
    const attributes = { DeadLetterSource: this.#otherThan(source) };
    const fifo = plan.isFifo && { groupId: `g${random.between(1, 2)}`, key: body.slice(0, 16) };
    return { body, attributes, ...fifo };
  }

  #otherThan(source: Source): string {
    return this.#context.nameOf(source === "alpha" ? "beta" : "alpha");
  }
}
