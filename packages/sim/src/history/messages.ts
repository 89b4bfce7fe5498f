/**
 * Splits a history by message into its sends, its deliveries and the uses of its receipts. Each part is small, so a
 * checker can process the whole history in linear time.
 */
import type { ClientResponse, GrantedMessage, NewMessage, SettleAction, Settled } from "./event.ts";
import type { Call, History } from "./history.ts";

/** One message in a send call. */
export interface SendRecord {
  readonly queue: string;
  readonly message: NewMessage;
  readonly call: number;
  readonly invokedAt: number;
  /** Infinity if the call never completed. */
  readonly completedAt: number;
  readonly outcome: "acknowledged" | "rejected" | "unknown";
  /** The id in the response, if the send was acknowledged. */
  readonly messageId: GrantedMessage["messageId"] | undefined;
}

/** One message in the response to a receive. */
export interface Delivery extends GrantedMessage {
  readonly queue: string;
  readonly call: number;
  readonly client: number;
  readonly invokedAt: number;
  readonly completedAt: number;
  readonly node: number | undefined;
  /** Cluster time when the response arrived. */
  readonly clusterTimeMs: number | undefined;
  /** Whether the leader itself responded. */
  readonly isFromLeader: boolean;
  /** The partition that made the grant, if it is known. */
  readonly partition: number | undefined;
  /** The longest delay that a fault had added to a link to the responding node. */
  readonly linkDelayMs: number;
}

/** One use of a receipt to acknowledge a message or to change its lease. */
export interface ReceiptUse {
  readonly queue: string;
  readonly action: SettleAction;
  readonly token: number;
  readonly ms: number;
  readonly call: number;
  readonly invokedAt: number;
  /** Infinity if the call never completed. */
  readonly completedAt: number;
  readonly result: Settled | "rejected" | "unknown";
}

/** Everything that clients observed about one message. */
export interface MessageHistory {
  readonly body: string;
  readonly sends: SendRecord[];
  /** In completion order. */
  readonly deliveries: Delivery[];
  readonly receiptUses: ReceiptUse[];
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
      message = { body, sends: [], deliveries: [], receiptUses: [] };
      messages.set(body, message);
    }
    return message;
  };
  const begun = new Map<number, number>();
  for (const call of history.calls()) {
    const { operation, repeats, atMs } = call.invoked;
    begun.set(call.invoked.call, (repeats === undefined ? undefined : begun.get(repeats)) ?? atMs);
    if (operation.kind === "send") addSend(of, call);
    else if (operation.kind === "receive") addReceive(of, call);
    else if (operation.kind === "settle") addSettle(of, call, begun.get(call.invoked.call) ?? atMs);
  }
  for (const message of messages.values()) {
    message.deliveries.sort((a, b) => a.completedAt - b.completedAt);
  }
  return messages;
}

type Of = (body: string) => MessageHistory;

function addSend(of: Of, { invoked, completed }: Call): void {
  const { operation } = invoked;
  if (operation.kind !== "send") return;
  const response = completed?.response;
  operation.messages.forEach((message, i) => {
    of(message.body).sends.push({
      queue: operation.queue,
      message,
      call: invoked.call,
      invokedAt: invoked.atMs,
      completedAt: completed?.atMs ?? Number.POSITIVE_INFINITY,
      outcome: outcomeOf(response),
      messageId: response?.kind === "sent" ? response.messageIds[i] : undefined,
    });
  });
}

function outcomeOf(response: ClientResponse | undefined): SendRecord["outcome"] {
  if (response?.kind === "sent") return "acknowledged";
  return response?.kind === "rejected" ? "rejected" : "unknown";
}

function addReceive(of: Of, { invoked, completed }: Call): void {
  const { operation } = invoked;
  if (operation.kind !== "receive" || completed?.response.kind !== "granted") return;
  for (const message of completed.response.messages) {
    of(message.body).deliveries.push({
      queue: operation.queue,
      call: invoked.call,
      client: invoked.client,
      invokedAt: invoked.atMs,
      completedAt: completed.atMs,
      node: completed.node,
      clusterTimeMs: completed.clusterTimeMs,
      isFromLeader: completed.isFromLeader === true,
      partition: completed.partition,
      linkDelayMs: completed.linkDelayMs ?? 0,
      ...message,
    });
  }
}

/** `begunAt` is when the request was first made, because a repeated request returns the original result. */
function addSettle(of: Of, { invoked, completed }: Call, begunAt: number): void {
  const { operation } = invoked;
  if (operation.kind !== "settle") return;
  const response = completed?.response;
  operation.receipts.forEach((receipt, i) => {
    of(receipt.body).receiptUses.push({
      queue: operation.queue,
      action: operation.action,
      token: receipt.token,
      ms: receipt.ms ?? 0,
      call: invoked.call,
      invokedAt: begunAt,
      completedAt: completed?.atMs ?? Number.POSITIVE_INFINITY,
      result: resultOf(response, i),
    });
  });
}

function resultOf(response: ClientResponse | undefined, position: number): ReceiptUse["result"] {
  if (response?.kind === "settled") return response.results[position] ?? "unknown";
  return response?.kind === "rejected" ? "rejected" : "unknown";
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
export function repeats(one: SendRecord, other: SendRecord): boolean {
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
  return message.receiptUses.some(
    (use) =>
      use.queue === queue &&
      use.token === token &&
      use.result !== "rejected" &&
      use.result !== "gone" &&
      use.result !== "stale",
  );
}
