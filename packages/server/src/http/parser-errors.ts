/**
 * Responds to requests that Node's HTTP parser rejects. Node's default response has no explanation, and Node closes the
 * socket while the client is still writing, so the client sees a connection reset instead of the response.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import type { HttpLimits } from "./limits.ts";
import { currentResponse } from "./pending-connections.ts";

/** How long a rejected client may keep writing before it is disconnected. */
const LINGER_MS = 2_000;

type ErrorResponse = readonly [status: string, words: string];

/** Installs the "clientError" handler on `server`. */
export function handleParserErrors(server: Server, limits: HttpLimits): void {
  const rejected = new WeakSet<Socket>();
  server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
    // The client has disconnected, or has closed its side after being rejected.
    if (error.code === "ECONNRESET" || rejected.has(socket)) {
      socket.destroy();
      return;
    }
    rejected.add(socket);
    socket.removeAllListeners("data");
    // Adding a data listener also detaches the socket from the parser, which would otherwise keep reading.
    socket.on("data", () => undefined);
    rejectAfterPending(socket, responseFor(error.code, limits));
  });
}

/**
 * Sends the error after the responses to earlier pipelined requests. The server does execute those requests, so an
 * error in place of their responses would mislead the client.
 */
function rejectAfterPending(socket: Socket, [status, message]: ErrorResponse): void {
  const pending = currentResponse(socket);
  if (socket.writable && pending?.req.complete === true) {
    pending.once("close", () => rejectAfterPending(socket, [status, message]));
    return;
  }
  // Anything written now would become part of a response that has already started.
  if (pending?.headersSent === true) {
    socket.destroy();
    return;
  }
  if (socket.writable) {
    const head = `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8`;
    socket.end(`${head}\r\nContent-Length: ${Buffer.byteLength(message)}\r\n\r\n${message}`);
  }
  setTimeout(() => socket.destroy(), LINGER_MS).unref();
}

function responseFor(code: string | undefined, limits: HttpLimits): ErrorResponse {
  if (code === "HPE_HEADER_OVERFLOW") {
    return [
      "431 Request Header Fields Too Large",
      `The URL and headers of a request may have at most ${limits.headerBytesMax} bytes in total: send long parameters in the body of a POST.\n`,
    ];
  }
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") {
    return ["408 Request Timeout", "The request was not received completely before the timeout.\n"];
  }
  return ["400 Bad Request", "The request is not valid HTTP.\n"];
}
