/**
 * HTTP requests and responses as plain values, the interface between the listener and its handlers. The APIs never see
 * a socket, so they run in memory in tests exactly as they do on the network.
 */
import type { CallSignal } from "../broker/call-signal.ts";

/** The part of a request's underlying connection that handlers may use. Several requests can share one connection. */
export interface Connection {
  /** Whether the connection has already closed, in which case no "close" event will follow. */
  readonly destroyed: boolean;
  once(event: "close", listener: () => void): unknown;
  destroy(): unknown;
}

/** The request line and headers, which are available before the body is read. */
export interface RequestHead {
  /** Upper case, as sent. */
  readonly method: string;
  /** The path as sent: percent-encoded, without the query, and starting with "/". */
  readonly path: string;
  /** The percent-encoded query string without "?", or "" if there is none. */
  readonly query: string;
  /** Returns a header by its lower-case name. The values of a repeated header are joined by ", ". */
  header(name: string): string | undefined;
}

/** A request with its complete body. */
export interface PlainRequest extends RequestHead {
  /** Bounded by the listener's body limit. Valid only during the call: to retain it, copy it instead of slicing it. */
  readonly body: Uint8Array;
  /**
   * The scheme and host that the client used, such as `https://queues.example.org`, followed by any path prefix that a
   * proxy stripped.
   */
  readonly origin: string;
  /** All headers by their lower-case names. Absent for requests that are made in memory. */
  readonly headers?: Readonly<Record<string, string | string[] | undefined>>;
  /** The client's address, if known. */
  readonly from?: string | undefined;
  /** Absent for requests that are made in memory. */
  readonly connection?: Connection | undefined;
  /** Aborted if the client disconnects before the response is written. */
  readonly signal: CallSignal;
}

/** A complete response. */
export interface PlainResponse {
  readonly status: number;
  /** The listener adds Content-Length. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
  /** Set if the handler must learn whether the response was written. */
  readonly deliveryHooks?: DeliveryHooks;
}

/** Tracks a response that carries leased messages. The listener calls exactly one of `written` and `undelivered`. */
export interface DeliveryHooks {
  /**
   * Whether enough lease time is left to send the messages. Called right before writing. If it returns false, the
   * listener writes `stale`, a response without messages, instead.
   */
  stillFresh(): boolean;
  readonly stale: PlainResponse;
  /** Called when the response has been handed to the socket. */
  written(): void;
  /** Called when the client has disconnected, the write has failed or the response was stale. */
  undelivered(): void;
}

/** The reason why the listener rejected a request without calling its handler. */
export type BodyRejection =
  /** The body exceeds the size limit. */
  | { readonly reason: "too-large"; readonly bytesMax: number }
  /** Too many body bytes are in flight, unless `message` names another limit. The client should retry. */
  | { readonly reason: "busy"; readonly message?: string }
  /** The request has waited too long behind others of its kind. */
  | { readonly reason: "overloaded" };

/** Requests wait only behind others of their kind. The first three kinds are new work, which a node may refuse. */
export type RequestKind =
  "send" | "result" | "other" | "receive" | "lease" | "completion" | "operator";

/** Handles requests. If it throws, the listener logs the error and responds with 500. */
export interface PlainHandler {
  handle(request: PlainRequest): Promise<PlainResponse>;
  /** Classifies a request without parsing it. The default is `operator`. */
  kindOf?(head: RequestHead, body: Uint8Array): RequestKind;
  /** Formats a rejection by the listener in the handler's own protocol. Without it, the response is plain text. */
  formatRejection?(head: RequestHead, rejection: BodyRejection): PlainResponse;
}
