/** Writing a plain answer, and telling its handler whether the client can have got it. */

import type { Duplex } from "node:stream";
import type { PlainResponse } from "./exchange.ts";
import type { NodeResponse } from "./node-types.ts";

export interface RespondOptions {
  /** Asks the client to connect anew, as a node does that is stopping. */
  readonly lastOnConnection: boolean;
  /** A client that takes nothing for so long is cut off. */
  readonly writeTimeoutMs: number;
}

/** Writes `answer`; a stale one is replaced. */
export function respond(
  response: NodeResponse,
  answer: PlainResponse,
  options: RespondOptions,
): void {
  const { handover } = answer;
  if (isGone(response) || response.writableEnded) {
    handover?.undelivered();
    return;
  }
  if (handover === undefined) {
    write(response, answer, options);
  } else if (isQueued(response)) {
    // Answers to earlier requests of its connection go first, and may take longer than it stays fresh.
    inItsTurn(response, () => respond(response, answer, options));
  } else if (handover.stillFresh()) {
    settleHandover(response, handover);
    write(response, answer, options);
  } else {
    handover.undelivered();
    write(response, handover.stale, options);
  }
}

/** The connection, or the HTTP/2 stream, is over: nobody will see an answer. */
export function isGone(response: NodeResponse): boolean {
  return "stream" in response ? response.stream.destroyed : response.destroyed;
}

/** HTTP/1.1 gives a connection's answers the socket one after another. */
function isQueued(response: NodeResponse): boolean {
  return !("stream" in response) && response.socket === null;
}

/** Calls `run` when the answer has the socket, or when there will be none any more. */
function inItsTurn(response: NodeResponse, run: () => void): void {
  const begin = (): void => {
    response.off("socket", begin);
    response.off("close", begin);
    // Node is not done with handing it over.
    process.nextTick(run);
  };
  response.on("socket", begin);
  response.on("close", begin);
}

/**
 * The last word on the socket of an upgrade that is refused. No server looks after such a socket any more: it would
 * stay for as long as its client does.
 */
export function refuseUpgrade(socket: Duplex, answer: string): void {
  socket.once("finish", () => socket.destroy());
  socket.end(answer);
}

function write(response: NodeResponse, answer: PlainResponse, options: RespondOptions): void {
  const { body } = answer;
  const length = typeof body === "string" ? Buffer.byteLength(body) : body.length;
  const headers: Record<string, string | number> = { "Content-Length": length, ...answer.headers };
  // HTTP/2 has no such header: there the session says that it is going.
  if (options.lastOnConnection && response.req.httpVersionMajor === 1)
    headers["Connection"] = "close";
  response.writeHead(answer.status, headers);
  if (length === 0) response.end();
  else response.end(body);
  // What the operating system took at once needs no watching.
  if (waitingBytes(response) > 0) limitWaiting(response, options.writeTimeoutMs);
}

/** Cuts a client off that takes nothing, for so long, of an answer that waits for it. */
export function limitWaiting(response: NodeResponse, timeoutMs: number): void {
  response.setTimeout(timeoutMs, () => {
    if (waitingBytes(response) > 0) response.destroy();
  });
}

function waitingBytes(response: NodeResponse): number {
  return "stream" in response ? response.stream.writableLength : response.writableLength;
}

/**
 * "finish" comes when all bytes were handed to the operating system, but also when the socket died
 * over them: then it is destroyed already. Our listener goes first, since Node's own closes the socket.
 */
function settleHandover(
  response: NodeResponse,
  handover: NonNullable<PlainResponse["handover"]>,
): void {
  let settled = false;
  const settle = (written: boolean): void => {
    if (settled) return;
    settled = true;
    if (written) handover.written();
    else handover.undelivered();
  };
  response.prependListener("finish", () => settle(isOut(response)));
  response.prependListener("close", () => settle(false));
}

function isOut(response: NodeResponse): boolean {
  if (!("stream" in response)) {
    const { socket } = response;
    return socket !== null && !socket.destroyed && socket.errored === null;
  }
  // HTTP/2 tells "finish" at the stream's close, however it came about: 0 is a stream that ended well.
  return response.stream.writableFinished && response.stream.rstCode === 0;
}
