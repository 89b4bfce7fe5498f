/** A builder for handwritten client histories, one method call per client call, for the tests of the checkers. */
import type {
  AttributeValues,
  ClientResponse,
  GrantedMessage,
  NewMessage,
  Operation,
  SettleAction,
  Settled,
} from "../../src/history/event.ts";
import { History } from "../../src/history/history.ts";

/** The invocation and completion times of a call, in ms. "never" means that the call does not complete. */
export type Span = readonly [from: number, to: number | "never"];

/** A grant, identified by its body and token. The other fields have defaults. */
export type GrantSpec = Partial<GrantedMessage> & {
  readonly body: string;
  readonly token: number;
};

/** Builds a history of calls to one queue. */
export class HistoryBuilder {
  readonly history: History = new History();
  readonly #queue: string;

  constructor(queue = "orders") {
    this.#queue = queue;
  }

  call(span: Span, operation: Operation, response: ClientResponse, facts: object = {}): this {
    const [from, to] = span;
    const call = this.history.invoke(operation, { client: 1, atMs: from, ...facts });
    if (to !== "never") this.history.complete(call, response, { atMs: to, ...facts });
    return this;
  }

  /** Adds a send. By default its messages get the ids 1, 2 and so on. */
  send(
    span: Span,
    messages: readonly NewMessage[],
    response: ClientResponse = { kind: "sent", messageIds: messages.map((_, i) => i + 1) },
  ): this {
    return this.call(span, { kind: "send", queue: this.#queue, messages }, response);
  }

  receive(
    span: Span,
    grants: readonly GrantSpec[],
    facts: { readonly queue?: string; readonly clusterTimeMs?: number } = {},
  ): this {
    const { queue = this.#queue, ...rest } = facts;
    const messages = grants.map((grant) => ({ messageId: 1, receiveCount: 1, ...grant }));
    const operation: Operation = { kind: "receive", queue, limit: 10, waitMs: 0 };
    return this.call(span, operation, { kind: "granted", messages }, rest);
  }

  settle(
    span: Span,
    action: SettleAction,
    receipt: { readonly body: string; readonly token: number; readonly ms?: number },
    result: Settled = "ok",
  ): this {
    const operation: Operation = {
      kind: "settle",
      action,
      queue: this.#queue,
      receipts: [receipt],
    };
    return this.call(span, operation, { kind: "settled", results: [result] });
  }

  set(
    span: Span,
    attributes: AttributeValues,
    response: ClientResponse = { kind: "done", changed: true },
  ): this {
    return this.call(span, { kind: "set", queue: this.#queue, attributes }, response);
  }

  read(span: Span, attributes: AttributeValues): this {
    const counters = { available: 0, inFlight: 0, delayed: 0 };
    const response: ClientResponse = { kind: "described", attributes, counters };
    return this.call(span, { kind: "describe", queue: this.#queue }, response);
  }

  purge(span: Span): this {
    return this.call(span, { kind: "purge", queue: this.#queue }, { kind: "done", changed: true });
  }
}
