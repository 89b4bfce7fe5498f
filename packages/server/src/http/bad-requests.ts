/**
 * Answers to what Node's parser does not take for a request. Its own have no words; and it closes while the client
 * still writes, which then sees a broken connection in the place of an answer.
 */
import type { Server } from "node:http";
import type { Socket } from "node:net";
import { answerOn } from "./beginnings.ts";
import type { HttpLimits } from "./limits.ts";

/** How long a refused client may go on writing. */
const LINGER_MS = 2_000;

type Answer = readonly [status: string, words: string];

export function answerBadRequests(server: Server, limits: HttpLimits): void {
  const refused = new WeakSet<Socket>();
  server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
    // A client that is gone, or has ended its side since.
    if (error.code === "ECONNRESET" || refused.has(socket)) {
      socket.destroy();
      return;
    }
    refused.add(socket);
    socket.removeAllListeners("data");
    // A listener of ours also takes the socket from the parser, which would read on.
    socket.on("data", () => undefined);
    refuseInTurn(socket, answerTo(error.code, limits));
  });
}

/** Whole requests that came before are carried out: a refusal in the place of their answers would say otherwise. */
function refuseInTurn(socket: Socket, [status, words]: Answer): void {
  const before = answerOn(socket);
  if (socket.writable && before?.req.complete === true) {
    before.once("close", () => refuseInTurn(socket, [status, words]));
    return;
  }
  // What follows would become part of an answer that has begun.
  if (before?.headersSent === true) {
    socket.destroy();
    return;
  }
  if (socket.writable) {
    const head = `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8`;
    socket.end(`${head}\r\nContent-Length: ${Buffer.byteLength(words)}\r\n\r\n${words}`);
  }
  setTimeout(() => socket.destroy(), LINGER_MS).unref();
}

function answerTo(code: string | undefined, limits: HttpLimits): Answer {
  if (code === "HPE_HEADER_OVERFLOW") {
    return [
      "431 Request Header Fields Too Large",
      `The URL and the headers of a request may have ${limits.headerBytesMax} bytes together: send long parameters in the body of a POST.\n`,
    ];
  }
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") {
    return ["408 Request Timeout", "The request did not come to its end in time.\n"];
  }
  return ["400 Bad Request", "This is no HTTP request.\n"];
}
