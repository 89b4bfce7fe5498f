/**
 * Splits a history by message into its sends, its deliveries and the uses of its receipts. Each part is small, so a
 * checker can process the whole history in linear time.
 */
import type { Answer, GrantedMessage, NewMessage, SettleAction, Settled } from "./event.ts";
import type { Call, History } from "./history.ts";

/** One message in a send call. */
export interface Sending {
  readonly queue: string;
  readonly message: NewMessage;
  readonly call: number;
  readonly invokedAt: number;
  /** Infinity if the call never completed. */
  readonly answeredAt: number;
  readonly outcome: "acknowledged" | "refused" | "unknown";
  /** The id in the response, if the send was acknowledged. */
  readonly messageId: GrantedMessage["messageId"] | undefined;
}

/** One message in the response to a receive. */
export interface Delivery extends GrantedMessage {
  readonly queue: string;
  readonly call: number;
  readonly client: number;
  readonly invokedAt: number;
  readonly answeredAt: number;
  readonly node: number | undefined;
  /** Cluster time when the response arrived. */
  readonly clusterTimeMs: number | undefined;
  /** Whether the leader itself responded. */
  readonly isLeaders: boolean;
}

/** One use of a receipt in a settle call. */
export interface Showing {
  readonly queue: string;
  readonly action: SettleAction;
  readonly token: number;
  readonly ms: number;
  readonly call: number;
  readonly invokedAt: number;
  /** Infinity if the call never completed. */
  readonly answeredAt: number;
  readonly result: Settled | "refused" | "unknown";
}

/** Everything that clients observed about one message. */
export interface MessageHistory {
  readonly body: string;
  readonly sendings: Sending[];
  /** In completion order. */
  readonly deliveries: Delivery[];
  readonly showings: Showing[];
}

const decomposed = new WeakMap<History, ReadonlyMap<string, MessageHistory>>();

/** Returns the history of each message, keyed by body. The result is cached, so the history must be complete. */
export function messagesOf(history: History): ReadonlyMap<string, MessageHistory> {
  const known = decomposed.get(history);
  if (known !== undefined) return known;
  const messages = decompose(history);
  decomposed.set(history, messages);
  return messages;
}

function decompose(history: History): Map<string, MessageHistory> {
  const messages = new Map<string, MessageHistory>();
  const of = (body: string): MessageHistory => {
    let message = messages.get(body);
    if (message === undefined) {
      message = { body, sendings: [], deliveries: [], showings: [] };
      messages.set(body, message);
    }
    return message;
  };
  const begun = new Map<number, number>();
  for (const call of history.calls()) {
    const { operation, repeats, atMs } = call.invoked;
    begun.set(call.invoked.call, (repeats === undefined ? undefined : begun.get(repeats)) ?? atMs);
    if (operation.kind === "send") noteSend(of, call);
    else if (operation.kind === "receive") noteReceive(of, call);
    else if (operation.kind === "settle")
      noteSettle(of, call, begun.get(call.invoked.call) ?? atMs);
  }
  for (const message of messages.values()) {
    message.deliveries.sort((a, b) => a.answeredAt - b.answeredAt);
  }
  return messages;
}

type Of = (body: string) => MessageHistory;

function noteSend(of: Of, { invoked, answered }: Call): void {
  const { operation } = invoked;
  if (operation.kind !== "send") return;
  const answer = answered?.answer;
  operation.messages.forEach((message, i) => {
    of(message.body).sendings.push({
      queue: operation.queue,
      message,
      call: invoked.call,
      invokedAt: invoked.atMs,
      answeredAt: answered?.atMs ?? Number.POSITIVE_INFINITY,
      outcome: outcomeOf(answer),
      messageId: answer?.kind === "sent" ? answer.messageIds[i] : undefined,
    });
  });
}

function outcomeOf(answer: Answer | undefined): Sending["outcome"] {
  if (answer?.kind === "sent") return "acknowledged";
  return answer?.kind === "refused" ? "refused" : "unknown";
}

function noteReceive(of: Of, { invoked, answered }: Call): void {
  const { operation } = invoked;
  if (operation.kind !== "receive" || answered?.answer.kind !== "granted") return;
  for (const message of answered.answer.messages) {
    of(message.body).deliveries.push({
      ...message,
      queue: operation.queue,
      call: invoked.call,
      client: invoked.client,
      invokedAt: invoked.atMs,
      answeredAt: answered.atMs,
      node: answered.node,
      clusterTimeMs: answered.clusterTimeMs,
      isLeaders: answered.isLeaders === true,
    });
  }
}

/** `begunAt` is when the request was first made, because a repeated request returns the original result. */
function noteSettle(of: Of, { invoked, answered }: Call, begunAt: number): void {
  const { operation } = invoked;
  if (operation.kind !== "settle") return;
  const answer = answered?.answer;
  operation.receipts.forEach((receipt, i) => {
    of(receipt.body).showings.push({
      queue: operation.queue,
      action: operation.action,
      token: receipt.token,
      ms: receipt.ms ?? 0,
      call: invoked.call,
      invokedAt: begunAt,
      answeredAt: answered?.atMs ?? Number.POSITIVE_INFINITY,
      result: resultOf(answer, i),
    });
  });
}

function resultOf(answer: Answer | undefined, position: number): Showing["result"] {
  if (answer?.kind === "settled") return answer.results[position] ?? "unknown";
  return answer?.kind === "refused" ? "refused" : "unknown";
}

/** Returns the first delivery of each token from one queue, in token order. */
export function grantsOf(message: MessageHistory, queue: string): Delivery[] {
  const first = new Map<number, Delivery>();
  for (const delivery of message.deliveries) {
    if (delivery.queue === queue && !first.has(delivery.token)) first.set(delivery.token, delivery);
  }
  return [...first.values()].sort((a, b) => a.token - b.token);
}

/** Whether the two sends share a queue and a deduplication id, so that only one may be stored. */
export function repeats(one: Sending, other: Sending): boolean {
  const { deduplicationId } = one.message;
  if (deduplicationId === undefined || one.queue !== other.queue) return false;
  return other.message.deduplicationId === deduplicationId;
}

/** The queues that the message was delivered from. */
export function queuesOf(message: MessageHistory): Set<string> {
  return new Set(message.deliveries.map((delivery) => delivery.queue));
}

/** Whether the holder of a token may have changed the end of its lease. */
export function mayHaveEnded(message: MessageHistory, queue: string, token: number): boolean {
  return message.showings.some(
    (shown) =>
      shown.queue === queue &&
      shown.token === token &&
      shown.result !== "refused" &&
      shown.result !== "gone" &&
      shown.result !== "stale",
  );
}
