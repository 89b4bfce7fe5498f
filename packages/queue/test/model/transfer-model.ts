/** The part of the reference model that transfers dead letters between Raft groups. */
import type { OutboxItem } from "../../src/format/transfers/transfer-commands.ts";
import type { PlainOutcome } from "../driver.ts";
import type { TestMessage, TransferCommand } from "../transfer-commands.ts";
import { type Message, type ModelQueue, remove, updateRound } from "./queue-model.ts";

const UNEXPECTED: PlainOutcome = { kind: "rejected", reason: "not-as-expected" };

const done = (changed: boolean): PlainOutcome => ({ kind: "done", changed, replayed: false });

export class TransferModel {
  readonly #queues: ReadonlyMap<number, ModelQueue>;
  readonly #owners: ReadonlyMap<number, ModelQueue>;
  readonly #outgoing = new Map<number, { number: number; items: OutboxItem[] }>();
  readonly #incoming = new Map<number, { number: number; results: number[] }>();

  /** `owners` also has the deleted queues. */
  constructor(queues: ReadonlyMap<number, ModelQueue>, owners: ReadonlyMap<number, ModelQueue>) {
    this.#owners = owners;
    this.#queues = queues;
  }

  /** Executes a command. `store` appends a delivered message to its queue. */
  execute(
    command: TransferCommand,
    store: (queue: ModelQueue, message: TestMessage) => void,
  ): PlainOutcome {
    if (command.op === "recall") {
      const result = command.reason === "discarded" ? 0 : 2;
      const waiting = command.items.filter(
        (item) => this.#find(item)?.isShipped === false && this.#settle(item, result),
      );
      return done(waiting.length > 0);
    }
    const { group, number } = command;
    if (command.op === "deliver") {
      const last = this.#incoming.get(group) ?? { number: 0, results: [] };
      if (number < last.number) return UNEXPECTED;
      if (number === last.number) return { kind: "delivered", results: last.results };
      const results = command.messages.map((message) => {
        if (message === undefined) return 1;
        const queue = this.#queues.get(message.target);
        if (queue === undefined || (queue.fifo !== undefined) !== message.isFifo) return 2;
        store(queue, message);
        return 0;
      });
      this.#incoming.set(group, { number, results });
      return { kind: "delivered", results };
    }
    const stream = this.#outgoing.get(group) ?? { number: 0, items: [] };
    if (command.op === "ship") {
      if (stream.items.length > 0 || number !== stream.number + 1) return UNEXPECTED;
      const items = command.items.filter((item) => this.#ship(item));
      if (items.length > 0) this.#outgoing.set(group, { number, items });
      return done(items.length > 0);
    }
    if (number !== stream.number || command.results.length !== stream.items.length)
      return UNEXPECTED;
    for (const [i, item] of stream.items.entries()) this.#settle(item, command.results[i] ?? 0);
    stream.items = [];
    return done(true);
  }

  #find({ queue, sequence, target }: OutboxItem): Message | undefined {
    return this.#owners
      .get(queue)
      ?.messages.find(
        (m) => m.sequence === sequence && m.state === "outbox" && m.target === target,
      );
  }

  #ship(item: OutboxItem): boolean {
    const message = this.#find(item);
    if (message === undefined || message.isShipped) return false;
    message.isShipped = true;
    return true;
  }

  #settle(item: OutboxItem, result: number): boolean {
    const [queue, message] = [this.#owners.get(item.queue), this.#find(item)];
    if (queue === undefined || message === undefined) return false;
    message.isShipped = false;
    if (result === 0 || (result === 2 && message.isSurvivor)) remove(queue, message);
    else if (result === 2) {
      queue.goneTarget = item.target;
      message.state = "ready";
      message.token = 0;
      updateRound(queue);
    }
    return true;
  }
}
