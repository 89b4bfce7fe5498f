/**
 * Detects the protocol of a new connection from its first bytes, so that HTTP/1.1, HTTP/2 and TLS can share one port.
 * gRPC uses plaintext HTTP/2 with prior knowledge (RFC 9113, section 3.3), which starts with "PRI". No supported
 * HTTP/1.1 method starts with those letters. The bytes that were read are pushed back before the socket is passed to
 * its server.
 */
import type { Socket } from "node:net";
import { isTlsStart } from "../host/tls-start.ts";

const PREFACE = "PRI";
const TLS_ADVICE = "TLS error: the port requires TLS, so use https://\n";
/** Some clients, such as Prometheus, show only the status line, so its reason phrase also gives the advice. */
const TLS_REQUIRED = `HTTP/1.1 426 HTTPS Required\r\ncontent-type: text/plain\r\ncontent-length: ${TLS_ADVICE.length}\r\nconnection: close\r\n\r\n${TLS_ADVICE}`;
/** How long the rest of a rejected request is discarded. Closing with unread bytes would reset the connection. */
const LINGER_MS = 1_000;

/** The handler for each protocol, and how long a new connection may stay silent. */
export interface ProtocolHandlers {
  /** Set if the port accepts TLS. The decrypted connection is then routed again. */
  readonly tls: ((socket: Socket) => void) | undefined;
  readonly http1: (socket: Socket) => void;
  readonly http2: (socket: Socket) => void;
  readonly firstByteTimeoutMs: number;
}

/** Waits for a connection's first bytes and passes it to the matching handler. */
export function routeConnection(socket: Socket, handlers: ProtocolHandlers): void {
  const close = (): void => {
    socket.destroy();
  };
  // Holds at most two bytes between reads, when the preface arrives fragmented.
  let first: Buffer = Buffer.alloc(0);
  const onReadable = (): void => {
    const chunk: Buffer | null = socket.read();
    if (chunk === null) return;
    first = first.length === 0 ? chunk : Buffer.concat([first, chunk]);
    const start = first.toString("latin1", 0, PREFACE.length);
    if (start.length < PREFACE.length && PREFACE.startsWith(start)) return;
    socket.setTimeout(0);
    socket.off("timeout", close);
    socket.off("error", close);
    socket.off("end", close);
    socket.off("readable", onReadable);
    socket.unshift(first);
    if (isTlsStart(first) && handlers.tls !== undefined) handlers.tls(socket);
    else if (start === PREFACE) handlers.http2(socket);
    else handlers.http1(socket);
  };
  socket.setTimeout(handlers.firstByteTimeoutMs);
  socket.on("timeout", close);
  socket.on("error", close);
  socket.on("end", close);
  socket.on("readable", onReadable);
}

/**
 * Tells a plaintext HTTP/1.1 client of a TLS-only port to use HTTPS. A WebSocket upgrade gets no response, because the
 * native clients of all releases check for TLS only when their connection is dropped.
 */
export function rejectPlaintext(socket: Socket): void {
  const first: Buffer | null = socket.read();
  const isUpgrade = /^upgrade: *websocket/im.test(first?.toString("latin1") ?? "");
  const timer = setTimeout(() => socket.destroy(), LINGER_MS);
  socket.once("close", () => clearTimeout(timer));
  socket.on("error", () => socket.destroy());
  socket.on("data", () => undefined);
  socket.end(isUpgrade ? "" : TLS_REQUIRED);
}
