/** The production transport: WebSockets from the `ws` package, with the host's clock and timers. */

import type { Socket } from "node:net";
import { FRAME_BYTES_MAX, HANDSHAKE_TIMEOUT_MS, NO_IDENTITY } from "@kqueuey/contract";
import { WebSocket } from "ws";
import type { SocketEvents, StreamSocket, Transport } from "../api/transport.ts";
import { hostTime } from "../async/host-time.ts";
import { isBytes } from "../async/is-bytes.ts";
import { clusterFetch } from "./cluster-fetch.ts";
import { EXPIRED_KEY } from "./connection-errors.ts";
import { DirectSocket } from "./direct-socket.ts";
import { httpUrl } from "./endpoint.ts";
import { reportedIdentity } from "./identity-check.ts";
import { explainTlsFailure } from "./tls-failure.ts";

/** The default value of `ClientOptions.transport`. */
export const webSocketTransport: Transport = {
  connect: connectWebSocket,
  identify: fetchIdentity,
  timers: hostTime,
  random: () => Math.random(),
};

/** Returns the production transport for a client that trusts only the CAs in the PEM text `ca`. */
export function transportTrusting(ca: string): Transport {
  return {
    ...webSocketTransport,
    connect: (url, events, authorization) => connectWebSocket(url, events, authorization, ca),
    identify: (url, signal) => fetchIdentity(url, signal, ca),
  };
}

async function fetchIdentity(
  url: string,
  signal: AbortSignal,
  ca?: string,
): Promise<string | undefined> {
  const identity = await reportedIdentity(clusterFetch(ca), httpUrl(url), signal);
  return identity === NO_IDENTITY ? "" : identity;
}

function connectWebSocket(
  url: string,
  events: SocketEvents,
  authorization?: string,
  ca?: string,
): StreamSocket {
  const socket = openWebSocket(url, authorization, ca);
  let reason = "";
  let refused = false;
  let isOpen = false;
  /** The error with which the connection attempt failed. */
  let failure: Error | undefined;
  const coalescer = new WriteCoalescer();
  let upgraded: Socket | undefined;
  socket.on("upgrade", (response) => {
    // Unless `ws` is bundled, Bun substitutes its own implementation, which exposes no socket.
    if (!response.socket) return;
    upgraded = response.socket;
    coalescer.begin(upgraded);
  });
  socket.on("unexpected-response", (_request, response) => {
    const { statusCode } = response;
    refused = statusCode === 401;
    reason = refused
      ? "the node requires a valid access key"
      : `unexpected HTTP status ${statusCode} in response to the WebSocket upgrade; a proxy must forward the Upgrade and Connection headers`;
    if (!refused) return socket.terminate();
    response.once("close", () => socket.terminate());
    response.once("data", (body) => {
      reason = EXPIRED_KEY.exec(String(body))?.[0] ?? reason;
      socket.terminate();
    });
  });
  socket.on("open", () => {
    isOpen = true;
    events.opened();
  });
  socket.on("message", (data: unknown, isBinary: boolean) => {
    if (isBinary && isBytes(data)) events.received(data);
    else socket.close(1003, "binary frames only");
  });
  socket.on("pong", () => events.ponged());
  socket.on("error", (error) => {
    if (reason !== "") return;
    reason = describe(error);
    if (!isOpen) failure = error;
  });
  socket.on("close", (code, text) => {
    if (reason === "") reason = text.length > 0 ? text.toString() : `closed with code ${code}`;
    if (failure === undefined) events.closed(reason, refused);
    else void explainTlsFailure(url, failure).then((why) => events.closed(why ?? reason));
  });
  return {
    send: (bytes, release) => {
      if (socket.readyState !== WebSocket.OPEN) return;
      coalescer.cork();
      // After a failed write the socket may still refer to the bytes. A `close` event follows and reports the error.
      socket.send(bytes, (error) => {
        if (!error && upgraded?.destroyed === false) release?.();
      });
    },
    ping: () => {
      if (socket.readyState !== WebSocket.OPEN) return;
      coalescer.cork();
      socket.ping(undefined, undefined, ignoreError);
    },
    terminate: () => socket.terminate(),
    bufferedBytes: () => socket.bufferedAmount,
    receivedBytes: () => upgraded?.bytesRead ?? 0,
  };
}

function openWebSocket(url: string, authorization?: string, ca?: string): WebSocket {
  const direct = DirectSocket.supports(url) ? new DirectSocket() : undefined;
  const socket = new WebSocket(url, {
    ...(direct && { createConnection: () => direct.connect(url) }),
    // A partial chain lets `ca` be an intermediate CA.
    ...(ca === undefined ? {} : { ca, allowPartialTrustChain: true }),
    ...(authorization === undefined ? {} : { headers: { authorization } }),
    perMessageDeflate: false,
    maxPayload: FRAME_BYTES_MAX,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    // Masking protects proxy caches from scripts in browsers (RFC 6455, section 10.3). No untrusted script runs here,
    // and an all-zero mask saves both sides a pass over every frame.
    generateMask: (mask) => mask.fill(0),
  });
  return socket.on("open", () => direct?.opened());
}

/**
 * Combines the frames of one event-loop iteration into one write. The socket is corked at the first frame and uncorked
 * after the iteration's promises and batch flushes have run. The node then receives the frames together and can store
 * them in one Raft log entry.
 */
class WriteCoalescer {
  #socket: Socket | undefined;
  #corked = false;

  begin(socket: Socket): void {
    this.#socket = socket;
  }

  cork(): void {
    const socket = this.#socket;
    if (this.#corked || socket === undefined) return;
    this.#corked = true;
    socket.cork();
    process.nextTick(() => {
      // Batchers also flush on the next tick, so wait one more tick for their frames.
      process.nextTick(() => {
        this.#corked = false;
        socket.uncork();
      });
    });
  }
}

/** Ignores a failed write, because a `close` event follows and reports the error. */
function ignoreError(): void {}

function describe(error: Error): string {
  // Node tries several addresses for a host name and reports their errors together, without a message.
  if (error instanceof AggregateError && error.message === "") {
    return error.errors.map((part: unknown) => String(part)).join(", ");
  }
  return error.message;
}
