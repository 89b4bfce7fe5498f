/**
 * Returns the messages of receives that were cancelled or timed out, so that a lease which reached no handler uses no
 * attempt.
 *
 * A node undoes the leases of a response that it knows to be undelivered. If a response may have been lost instead,
 * only the client knows that the messages are unused. It therefore asks for a replay of the request id, and releases
 * what the cluster returns.
 */
import {
  encodeReceiveRequest,
  type HotReceiveRequest,
  KQueueyError,
  METHOD,
  REQUEST_ID_WINDOW_MS,
} from "@kqueuey/contract";
import type { Call } from "../rpc/call.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import type { EndSharedCall } from "../rpc/shared-calls.ts";
import type { DeliveredMessage, DeliveryContext } from "./delivered-message.ts";

/** The lease length that is assumed until a response has shown it. This is the default visibility timeout. */
const ASSUMED_LEASE_MS = 30_000;

interface AbandonedReceive extends Pick<Call<DeliveredMessage[]>, "read"> {
  readonly request: HotReceiveRequest;
  /** When an attempt last failed that may have leased messages, or undefined if none did. */
  readonly lostAtMs: number | undefined;
  /** The length of the leases, if it is known. */
  readonly leaseMs: number | undefined;
  /** Set if the renewal thread knows the poll. */
  readonly endPoll?: EndSharedCall | undefined;
}

/** How the attempt that was in flight has ended, or undefined if none was. */
type LastAttempt = DeliveredMessage[] | KQueueyError | undefined;

/** Whether a receive that failed with this error may nevertheless have leased messages. */
export function mayHaveLeased({ code }: KQueueyError): boolean {
  return code === "OUTCOME_UNKNOWN" || code === "DEADLINE_EXCEEDED" || code === "UNAVAILABLE";
}

/** Tracks the abandoned receives of one queue until their messages are back in it. */
export class AbandonedReceives {
  readonly #receipts: DeliveryContext["receipts"];
  readonly #rpc: RpcClient;
  /** The number of receives whose outcome is still unknown, plus the messages that are being released. */
  #pending = 0;
  readonly #whenDrained: (() => void)[] = [];

  constructor(receipts: DeliveryContext["receipts"], rpc: RpcClient) {
    this.#receipts = receipts;
    this.#rpc = rpc;
  }

  get isDrained(): boolean {
    return this.#pending === 0;
  }

  drained(): Promise<void> {
    if (this.isDrained) return Promise.resolve();
    return new Promise((resolve) => this.#whenDrained.push(resolve));
  }

  /** Starts tracking a receive. The caller must call the returned function once. */
  add(receive: AbandonedReceive): (last: LastAttempt) => void {
    this.#pending += 1;
    const end = (messages: readonly DeliveredMessage[]): void => {
      receive.endPoll?.();
      this.release(messages);
      this.#onDone();
    };
    return (last) => {
      const isLost = last instanceof KQueueyError && mayHaveLeased(last);
      const lostAtMs = isLost ? this.#rpc.timers.nowMs() : receive.lostAtMs;
      if (Array.isArray(last)) end(last);
      // With an attempt id, the application may repeat the receive itself and use the same messages.
      else if (lostAtMs === undefined || receive.request.attemptId !== undefined) end([]);
      else this.#repeat(receive, lostAtMs).then(end, () => end([]));
    };
  }

  /** Returns messages without counting the receive. If that fails, they are redelivered when their leases expire. */
  release(messages: readonly DeliveredMessage[]): void {
    this.#pending += messages.length;
    for (const { receipt, grant } of messages) {
      grant?.endPoll?.();
      this.#receipts.add("releaseUnprocessed", { receipt, ms: 0, settle: this.#onDone });
    }
  }

  /** Retries until the leases have ended anyway, or the cluster may have forgotten the request id. */
  async #repeat(receive: AbandonedReceive, lostAtMs: number): Promise<DeliveredMessage[]> {
    // The pool must first learn that the lost connection has closed.
    await Promise.resolve();
    const { request, read, leaseMs = ASSUMED_LEASE_MS } = receive;
    const timeoutMs = lostAtMs + Math.min(leaseMs, REQUEST_ID_WINDOW_MS) - this.#rpc.timers.nowMs();
    if (timeoutMs <= 0) return [];
    const call: Call<DeliveredMessage[]> = {
      method: METHOD.receive,
      queue: request.queue,
      partitionKey: request.requestId,
      mutates: true,
      isLongPoll: false,
      // During an outage, these calls must not take the permits of the application's own calls.
      hasPermit: true,
      write: (writer) =>
        encodeReceiveRequest(writer, { ...request, waitMs: 0, pollRole: "replay" }),
      read,
      // The response to the replay may be late too, and its messages must then still be released.
      abandoned: () => this.add({ ...receive, lostAtMs: undefined }),
    };
    return await this.#rpc.call(call, { timeoutMs });
  }

  readonly #onDone = (): void => {
    this.#pending -= 1;
    if (this.isDrained) for (const resolve of this.#whenDrained.splice(0)) resolve();
  };
}
