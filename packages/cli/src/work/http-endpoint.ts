/**
 * Sends POST requests to one URL, and tells apart a request that never left from one whose connection broke. It uses
 * `node:http`, because `fetch` hides that difference, gives up after five minutes and costs more per request.
 */
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import { Agent as TlsAgent } from "node:https";
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { JobFailure, timeoutOutcome, Unavailable } from "./application.ts";
import { OUTPUT_BYTES_MAX } from "./job-output.ts";

const CONNECT_TIMEOUT_MS = 10_000;
/** The worker closes idle connections before common servers do, of which Gunicorn is the first at two seconds. */
const IDLE_TIMEOUT_MS = 1_000;
/** TCP keep-alive detects a vanished host during a long job, and keeps the connection open through NAT gateways. */
const TCP_KEEP_ALIVE_MS = 30_000;
/** How long a probe must stay connected. A TCP proxy accepts and then closes if its target is down. */
const PROBE_MS = 100;
/** Debugging tools write headers far beyond Node's default limit of 16 KiB. */
const HEADER_BYTES_MAX = 1_024 * 1_024;

/** The connection closed before the response was complete. The application may or may not have seen the request. */
export class BrokenConnection extends JobFailure {}

/** One request. */
export interface Post {
  /** Alternating names and values, including `Host` and `Content-Length`. */
  readonly headers: readonly string[];
  readonly body: Uint8Array;
  readonly signal: AbortSignal;
}

/** A complete response. Of a very large body, about the first and the last `OUTPUT_BYTES_MAX` are kept. */
export interface PostResponse {
  readonly head: IncomingMessage;
  readonly body: Buffer;
}

/** The connections to the application. */
export class HttpEndpoint {
  readonly #protocol: string;
  readonly #host: string;
  readonly #port: number;
  readonly #path: string;
  readonly #isTls: boolean;
  readonly #timeoutMs: number | undefined;
  readonly #agents: { readonly pooled: Agent; readonly fresh: Agent };
  /** Stray bytes after a response could arrive during the next job, so such a server's connections are not reused. */
  #sendsStrayBytes = false;

  constructor(url: URL, timeoutMs: number | undefined) {
    this.#protocol = url.protocol;
    this.#isTls = url.protocol === "https:";
    this.#host = url.hostname.replace(/^\[|\]$/g, "");
    this.#port = Number(url.port || (this.#isTls ? 443 : 80));
    this.#path = `${url.pathname}${url.search}`;
    this.#timeoutMs = timeoutMs;
    const Pool = this.#isTls ? TlsAgent : Agent;
    const pooled = new Pool({
      keepAlive: true,
      keepAliveMsecs: TCP_KEEP_ALIVE_MS,
      maxFreeSockets: Number.POSITIVE_INFINITY,
      // An agent closes only idle connections on this timeout.
      timeout: IDLE_TIMEOUT_MS,
    });
    this.#agents = { pooled, fresh: new Pool() };
  }

  /** Opens a connection without sending a request. Resolves to the reason for a failure, or to undefined. */
  probe(): Promise<string | undefined> {
    const address = { host: this.#host, port: this.#port };
    const socket = this.#isTls
      ? connectTls({ servername: isIP(this.#host) === 0 ? this.#host : "", ...address })
      : connect(address);
    return new Promise((resolve) => {
      const end = (problem?: string): void => {
        resolve(problem);
        socket.destroy();
      };
      // The immediate lets a stalled event loop first read a close that has already arrived.
      this.#whenConnected(socket, () => setTimeout(() => setImmediate(end), PROBE_MS));
      socket.on("error", (error) => end(describe(error)));
      socket.on("close", () => end("it closes new connections at once")).resume();
    });
  }

  /** Rejects with `Unavailable` if no connection was made, and otherwise with a `JobFailure`. */
  post({ headers, body, signal }: Post, connection: "pooled" | "fresh"): Promise<PostResponse> {
    return new Promise((resolve, reject) => {
      const outgoing = request({
        method: "POST",
        protocol: this.#protocol,
        host: this.#host,
        port: this.#port,
        path: this.#path,
        agent: this.#agents[this.#sendsStrayBytes ? "fresh" : connection],
        headers,
        maxHeaderSize: HEADER_BYTES_MAX,
        // Strict parsing protects proxies from smuggled messages. Here it would repeat a job because of a line ending.
        insecureHTTPParser: true,
      });
      let isConnected = false;
      let timer: NodeJS.Timeout | undefined;
      const cleanUp = (): void => {
        clearTimeout(timer);
        signal.removeEventListener("abort", onAbort);
      };
      const fail = (error: Error): void => {
        cleanUp();
        reject(isConnected ? failureOf(error) : new Unavailable(describe(error)));
        outgoing.destroy();
      };
      const onAbort = (): void => fail(new JobFailure("interrupted", "the job was aborted"));
      const onConnected = (): void => {
        isConnected = true;
        const ms = this.#timeoutMs;
        if (ms !== undefined)
          timer = setTimeout(() => fail(new JobFailure(timeoutOutcome(ms))), ms);
      };
      if (outgoing.reusedSocket) onConnected();
      else outgoing.on("socket", (socket) => this.#whenConnected(socket, onConnected));
      signal.addEventListener("abort", onAbort);
      outgoing.on("error", ({ code }: NodeJS.ErrnoException) => {
        if (code?.startsWith("HPE_") === true) this.#sendsStrayBytes = true;
      });
      readResponse(outgoing, fail, (response) => {
        if (announcesForbiddenBody(response.head)) this.#sendsStrayBytes = true;
        cleanUp();
        resolve(response);
      });
      if (signal.aborted) onAbort();
      else outgoing.end(body);
    });
  }

  close(): void {
    this.#agents.pooled.destroy();
    this.#agents.fresh.destroy();
  }

  #whenConnected(socket: Socket, connected: () => void): void {
    const timer = setTimeout(
      () => socket.destroy(new Error("the connection attempt timed out")),
      CONNECT_TIMEOUT_MS,
    );
    socket.once("close", () => clearTimeout(timer));
    socket.once(this.#isTls ? "secureConnect" : "connect", () => {
      clearTimeout(timer);
      socket.setKeepAlive(true, TCP_KEEP_ALIVE_MS);
      connected();
    });
  }
}

function readResponse(
  outgoing: ClientRequest,
  fail: (error: Error) => void,
  done: (response: PostResponse) => void,
): void {
  let response: IncomingMessage | undefined;
  outgoing.on("error", (error) => {
    // Whatever follows a complete response, such as surplus bytes or a reset, does not change the job's outcome.
    if (response?.complete !== true) fail(error);
  });
  outgoing.on("upgrade", (_head, socket) => {
    socket.destroy();
    fail(new JobFailure("HTTP 101"));
  });
  outgoing.on("response", (head) => {
    response = head;
    const first: Buffer[] = [];
    const last: Buffer[] = [];
    let firstBytes = 0;
    let lastBytes = 0;
    head.on("error", fail);
    head.on("data", (chunk: Buffer) => {
      if (firstBytes <= OUTPUT_BYTES_MAX) {
        first.push(chunk);
        firstBytes += chunk.length;
        return;
      }
      // The end of an oversized document shows whether follow-up messages come after its large part.
      last.push(chunk);
      lastBytes += chunk.length;
      while (lastBytes > OUTPUT_BYTES_MAX) lastBytes -= last.shift()?.length ?? lastBytes;
    });
    head.on("end", () => {
      done({ head, body: Buffer.concat(first.concat(last)) });
      // The server has responded without reading the whole request, so the connection cannot be used again.
      if (!outgoing.writableFinished) outgoing.destroy();
    });
  });
}

function announcesForbiddenBody({ statusCode, headers }: IncomingMessage): boolean {
  return (
    statusCode === 204 && (Number(headers["content-length"]) > 0 || "transfer-encoding" in headers)
  );
}

function failureOf(error: Error): JobFailure {
  if (error instanceof JobFailure) return error;
  return new BrokenConnection("the application sent no complete response", describe(error));
}

/** If a host name has several addresses, the error has only a code. */
function describe(error: NodeJS.ErrnoException): string {
  return error.message || (error.code ?? error.name);
}
