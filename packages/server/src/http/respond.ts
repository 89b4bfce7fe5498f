/**
 * Writes an HTTP response. If the response carries leased messages, it also reports whether the response reached the
 * socket, so that undelivered messages can return to their queue.
 */

import { STATUS_CODES } from "node:http";
import type { Duplex, Writable } from "node:stream";
import type { DeliveryHooks, PlainResponse } from "./exchange.ts";
import type { NodeResponse } from "./node-types.ts";
import { ResponseCharge, type ResponseSink, type WriteBudget } from "./write-budget.ts";

/** A large response is written in slices of this size, because only a completed write shows that the client reads. */
const SLICE_BYTES = 131_072;

/** Options for `respond`. */
export interface RespondOptions {
  /** Asks the client to close the connection, as a stopping node does. */
  readonly lastOnConnection: boolean;
  /** A client that reads nothing for this long is disconnected. */
  readonly writeTimeoutMs: number;
  readonly charge?: ResponseCharge | undefined;
}

/**
 * Writes `result`. If the leases of its messages have nearly expired, writes the empty replacement
 * (`deliveryHooks.stale`) instead.
 */
export function respond(
  response: NodeResponse,
  result: PlainResponse,
  options: RespondOptions,
): void {
  const { deliveryHooks } = result;
  if (isGone(response) || response.writableEnded) {
    deliveryHooks?.undelivered();
    return;
  }
  if (deliveryHooks === undefined) {
    write(response, result, options);
  } else if (isQueued(response)) {
    // Responses to earlier pipelined requests go first. This response's leases may expire in the meantime, so check
    // them only when it gets the socket.
    options.charge?.beginWrite(Buffer.byteLength(result.body));
    whenSocketAssigned(response, () => respond(response, result, options));
  } else if (deliveryHooks.stillFresh()) {
    trackDelivery(response, deliveryHooks);
    write(response, result, options);
  } else {
    deliveryHooks.undelivered();
    write(response, deliveryHooks.stale, options);
  }
}

/** Whether the connection or HTTP/2 stream has closed, so that no response can be delivered. */
export function isGone(response: NodeResponse): boolean {
  return "stream" in response ? response.stream.destroyed : response.destroyed;
}

/** Whether an HTTP/1.1 response is still waiting for the socket behind earlier pipelined responses. */
function isQueued(response: NodeResponse): boolean {
  return !("stream" in response) && response.socket === null;
}

/** Calls `run` once the response is assigned the socket or has closed. */
function whenSocketAssigned(response: NodeResponse, run: () => void): void {
  const begin = (): void => {
    response.off("socket", begin);
    response.off("close", begin);
    // Node has not finished assigning the socket yet.
    process.nextTick(run);
  };
  response.on("socket", begin);
  response.on("close", begin);
}

/**
 * Writes the response to a rejected upgrade and destroys the socket. No server manages such a socket, so it would
 * otherwise stay open as long as the client wishes.
 */
export function rejectUpgrade(socket: Duplex, { status, headers, body }: PlainResponse): void {
  const all = { ...headers, connection: "close", "content-length": Buffer.byteLength(body) };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.once("finish", () => socket.destroy());
  socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join("")}\r\n`);
  socket.end(body);
}

function write(response: NodeResponse, result: PlainResponse, options: RespondOptions): void {
  const { body } = result;
  const length = typeof body === "string" ? Buffer.byteLength(body) : body.length;
  const headers: Record<string, string | number> = { "Content-Length": length, ...result.headers };
  // HTTP/2 has no Connection header; the session sends GOAWAY instead.
  if (options.lastOnConnection && response.req.httpVersionMajor === 1)
    headers["Connection"] = "close";
  response.writeHead(result.status, headers);
  const { charge } = options;
  if (charge?.beginWrite(length) === true) {
    setWriteTimeout(response, options.writeTimeoutMs);
    writeSlices(response, typeof body === "string" ? Buffer.from(body) : body, charge);
    return;
  }
  if (length === 0) response.end();
  else response.end(body);
  // A response that the operating system accepted completely needs no write timeout.
  if (bufferedBytes(response) > 0) setWriteTimeout(response, options.writeTimeoutMs);
}

/** The last slice ends the response, because a client that has all bytes may disconnect before a separate end. */
function writeSlices(response: Writable, bytes: Uint8Array, charge: ResponseCharge): void {
  if (bytes.length <= SLICE_BYTES) {
    response.end(bytes);
    return;
  }
  response.write(bytes.subarray(0, SLICE_BYTES), (error) => {
    if (error !== undefined && error !== null) return;
    charge.onProgress();
    writeSlices(response, bytes.subarray(SLICE_BYTES), charge);
  });
}

/** Creates the charge for a response. Each HTTP/2 stream has its own flow control, so it counts as a connection. */
export function chargeFor(response: NodeResponse, budget: WriteBudget): ResponseCharge {
  return new ResponseCharge(
    budget,
    "stream" in response ? sinkOf(response.stream) : response.req.socket,
  );
}

/** Without an error, the stream would be reset with the code of a normal end. */
function sinkOf(stream: Duplex): ResponseSink {
  return { destroy: () => stream.destroy(new Error("the client did not read its response")) };
}

/** Counts the large chunks of a body. The caller must take each slice only when the previous one has been written. */
export async function* chargedBody(
  body: AsyncIterable<Uint8Array>,
  charge: ResponseCharge,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of body) {
    if (!charge.beginWrite(chunk.length)) {
      yield chunk;
      continue;
    }
    for (let start = 0; start < chunk.length; start += SLICE_BYTES) {
      yield chunk.subarray(start, start + SLICE_BYTES);
      // Node.js 20 reports an interrupted write as successful, so the response could end as if it had been delivered.
      if (charge.isInterrupted) throw new Error("the client did not read its response");
      charge.onProgress();
    }
    charge.endWrite();
  }
}

/** Disconnects a client that leaves a pending response unread for `timeoutMs`. */
export function setWriteTimeout(response: NodeResponse, timeoutMs: number): void {
  response.setTimeout(timeoutMs, () => {
    if (bufferedBytes(response) > 0) response.destroy();
  });
}

function bufferedBytes(response: NodeResponse): number {
  return "stream" in response ? response.stream.writableLength : response.writableLength;
}

/**
 * Reports the outcome of the write. "finish" fires when all bytes were handed to the operating system, but also when
 * the socket failed, in which case it is already destroyed. The listener is prepended because Node's own listener
 * closes the socket.
 */
export function trackDelivery(
  response: NodeResponse,
  hooks: Pick<DeliveryHooks, "written" | "undelivered">,
): void {
  if (isGone(response)) {
    hooks.undelivered();
    return;
  }
  let settled = false;
  const settle = (written: boolean): void => {
    if (settled) return;
    settled = true;
    if (written) hooks.written();
    else hooks.undelivered();
  };
  response.prependListener("finish", () => settle(wasWritten(response)));
  response.prependListener("close", () => settle(false));
}

function wasWritten(response: NodeResponse): boolean {
  if (!("stream" in response)) {
    const { socket } = response;
    return socket !== null && !socket.destroyed && socket.errored === null;
  }
  // HTTP/2 emits "finish" whenever the stream closes, and itself ends a response that was aborted between two writes.
  const { writableFinished, aborted, sentHeaders, rstCode } = response.stream;
  if (!writableFinished || aborted) return false;
  // Node ends the stream in a separate, later frame. A client that knows the length may reset the stream before that,
  // although it has the whole body. Other clients, such as those of gRPC, need the normal end (code 0).
  return sentHeaders["content-length"] !== undefined || rstCode === 0;
}
