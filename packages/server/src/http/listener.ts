/**
 * The HTTP listener on the client port. It serves SQS, the native API over Connect and gRPC, the health endpoints and
 * WebSocket upgrades. It converts between Node's HTTP objects and plain values, and bounds what an unauthenticated
 * client can consume: connections, header bytes, body bytes and time.
 *
 * During a graceful shutdown it accepts no new connections, closes idle connections and sends "Connection: close" with
 * each response. Connections that remain after the grace period are destroyed.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createHttp2Server, type Http2Server, type Http2Session } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import { KQueueyError } from "@kqueuey/contract";
import { CallAborter } from "../broker/call-signal.ts";
import type { AddressRange } from "../config/parse.ts";
import { yieldToEventLoop } from "../host/host-port.ts";
import { nodeHost } from "../host/node-host.ts";
import type { OnRefusal } from "../observe/recent-refusals.ts";
import { readBody, type SharedBodyLimits } from "./body.ts";
import { BodyBudget } from "./body-budget.ts";
import { BodySemaphore } from "./body-semaphore.ts";
import { ACCEPT_BACKLOG, type ConnectionLimit } from "./connection-limit.ts";
import type { CrossOriginPolicy } from "./cross-origin.ts";
import { routeExcess } from "./excess-requests.ts";
import type { BodyRejection, PlainResponse, RequestHead } from "./exchange.ts";
import { connectionOf } from "./guard.ts";
import { readHead } from "./head.ts";
import { Http1Request } from "./http1-request.ts";
import { HTTP_LIMITS, type HttpLimits } from "./limits.ts";
import type { NodeRequest, NodeResponse } from "./node-types.ts";
import { Origins } from "./origin.ts";
import { handleParserErrors } from "./parser-errors.ts";
import { PendingConnections } from "./pending-connections.ts";
import { PipelinedResponses } from "./pipelined-responses.ts";
import { type ProtocolHandlers, rejectPlaintext, routeConnection } from "./protocol-detection.ts";
import { ReadGate } from "./read-gate.ts";
import { OVERLOADED, RequestScheduler } from "./request-scheduler.ts";
import { chargeFor, isGone, rejectUpgrade, respond } from "./respond.ts";
import { findRoute, type PlainRoute, type Routes } from "./router.ts";
import type { ResponseCharge, WriteBudget } from "./write-budget.ts";

/** Options for `createListener`. */
export interface ListenerOptions {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly limits: Partial<HttpLimits>;
  /** Counts the large responses of plain routes. */
  readonly writeBudget: WriteBudget;
  /** The proxies whose forwarding headers are trusted. */
  readonly trustedProxies: readonly AddressRange[];
  /** Screens requests from browsers. */
  readonly crossOrigin: CrossOriginPolicy;
  /** If set, connections must use TLS with this certificate. */
  readonly certificate: Certificate | undefined;
  /** Also accepts plaintext connections when a certificate is set. */
  readonly allowsPlaintext: boolean;
  /** Called when a handler throws, which the client sees as a 500. The callback should log it. */
  readonly onFailure: (error: unknown, head: RequestHead) => void;
  /** Called when a request is refused because too many request bytes are in flight. */
  readonly onRefusal: OnRefusal | undefined;
  /** An edge has none, because its node counts the connections. */
  readonly connectionLimit: ConnectionLimit | undefined;
  /** Called when accepting a connection fails, for example for lack of file descriptors. The listener keeps running. */
  readonly onAcceptError: ((error: Error) => void) | undefined;
}

/** A TLS certificate and its private key, in PEM format. */
export interface Certificate {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** A listening socket with its connections. */
export interface Listener {
  /** Starts accepting connections. Throws CONFIG_INVALID if the address is in use or is not local. */
  listen(): Promise<{ readonly host: string; readonly port: number }>;
  /**
   * Drains the connections and destroys those that remain after `graceMs`. A later call can shorten the grace period.
   */
  stop(graceMs: number): Promise<void>;
  /** Uses `certificate` for new connections. */
  renew(certificate: Certificate): void;
  /** The number of open connections, including upgraded ones. */
  readonly connections: number;
}

/** A listener that can also serve connections which another socket or another process has accepted. */
export interface AdoptingListener extends Listener {
  /** Serves a connection from which nothing has been read. The caller enforces the connection limit. */
  adopt(socket: Socket): void;
}

/** Creates a listener for `routes`. It accepts no connections until `listen()` is called. */
export function createListener(options: ListenerOptions, routes: Routes): AdoptingListener {
  return new HttpListener(options, routes);
}

const REQUESTS_PER_ITERATION = 64;
/** How often a stopping listener closes connections that have become idle. */
const IDLE_SWEEP_MS = 50;
/** How long a stopping listener waits for a partially received handshake or request head. */
const PENDING_GRACE_MS = 1_000;
/** How long an HTTP/2 client may take to close its side after the server has closed its own. */
const LINGER_MS = 2_000;
const NATIVE_SEND = /^\/kqueuey\.v1\.\w+\/(Send|Publish)$/;

class HttpListener implements AdoptingListener {
  readonly #options: ListenerOptions;
  readonly #limits: HttpLimits;
  readonly #routes: Routes;
  readonly #origins: Origins;
  readonly #bodyLimits: SharedBodyLimits;
  readonly #scheduler = new RequestScheduler(nodeHost, REQUESTS_PER_ITERATION);
  readonly #pipelined = new PipelinedResponses();
  /** The only server that listens on the port. */
  readonly #http1: Server;
  readonly #http2: Http2Server;
  /** The TLS server does not listen itself. It is handed raw connections and emits decrypted connections. */
  readonly #tls: TlsServer | undefined;
  readonly #sockets = new Set<Socket>();
  /** Connections that have not sent a byte yet, so their protocol is unknown and no protocol server owns them. */
  readonly #silent = new Set<Socket>();
  readonly #pending = new PendingConnections();
  readonly #gate = new ReadGate<Duplex>({
    host: nodeHost,
    idleMs: () => performance.eventLoopUtilization().idle,
    isIdle: (socket) => this.#pending.isIdle(socket),
  });
  readonly #sessions = new Set<Http2Session>();
  #hasAdopted = false;
  #draining = false;
  #drained: Promise<void> | undefined;

  constructor(options: ListenerOptions, routes: Routes) {
    this.#options = options;
    this.#limits = { ...HTTP_LIMITS, ...options.limits };
    this.#routes = routes;
    this.#origins = new Origins(options.trustedProxies);
    const { bodyBytesInFlightMax, largeBodyBytesMax, largeBodyWaitMs } = this.#limits;
    this.#bodyLimits = {
      budget: new BodyBudget(bodyBytesInFlightMax),
      semaphore: new BodySemaphore(largeBodyBytesMax, largeBodyWaitMs),
    };
    this.#http2 = this.#makeHttp2();
    const { certificate } = options;
    const handshakeOptions = {
      ALPNProtocols: ["h2", "http/1.1"],
      handshakeTimeout: this.#limits.headersTimeoutMs,
    };
    this.#tls =
      certificate === undefined
        ? undefined
        : createTlsServer({ ...certificate, ...handshakeOptions });
    this.#http1 = this.#makeListeningServer();
  }

  renew({ cert, key }: Certificate): void {
    this.#tls?.setSecureContext({ cert, key });
  }

  get connections(): number {
    return this.#sockets.size;
  }

  listen(): Promise<{ readonly host: string; readonly port: number }> {
    const { host, port } = this.#options;
    return new Promise((resolve, reject) => {
      const onError = (error: Error): void => reject(listenError(host, port, error));
      this.#http1.once("error", onError);
      this.#http1.listen({ host, port, backlog: ACCEPT_BACKLOG }, () => {
        this.#http1.off("error", onError);
        this.#http1.on("error", (error) => this.#options.onAcceptError?.(error));
        const address = this.#http1.address();
        resolve({ host, port: isAddressInfo(address) ? address.port : port });
      });
    });
  }

  adopt(socket: Socket): void {
    // Node starts to enforce its header and request timeouts, and to track idle connections, on this event.
    if (!this.#hasAdopted && !this.#http1.listening) this.#http1.emit("listening");
    this.#hasAdopted = true;
    // Node's HTTP server gives these settings to the sockets that it accepts itself.
    socket.allowHalfOpen = true;
    socket.setNoDelay(true);
    this.#http1.emit("connection", socket);
  }

  async stop(graceMs: number): Promise<void> {
    const graceTimer = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, graceMs);
    this.#drained ??= this.#drain();
    await this.#drained;
    clearTimeout(graceTimer);
  }

  async #drain(): Promise<void> {
    this.#draining = true;
    if (this.#gate.stop()) {
      // A connection with an unread request would be closed as idle. The event loop polls between two yields.
      await yieldToEventLoop(nodeHost);
      await yieldToEventLoop(nodeHost);
    }
    return new Promise((resolve) => {
      const finish = (): void => {
        clearInterval(sweep);
        resolve();
      };
      // Node waits only for the connections that it accepted itself, so the sweep waits for adopted ones.
      this.#http1.close(this.#hasAdopted ? undefined : finish);
      // `close` closes the connections that are idle now. The sweep closes those that become idle later.
      const startMs = performance.now();
      const sweep = setInterval(() => {
        if (this.#hasAdopted && this.#sockets.size === 0) finish();
        this.#http1.closeIdleConnections();
        if (performance.now() - startMs < PENDING_GRACE_MS) return;
        this.#pending.destroyAll();
        this.#destroySilent();
      }, IDLE_SWEEP_MS);
      this.#destroySilent();
      for (const session of this.#sessions) session.close();
    });
  }

  #destroySilent(): void {
    for (const socket of this.#silent) socket.destroy();
  }

  /** Creates the listening server, which counts connections and passes each to the server for its protocol. */
  #makeListeningServer(): Server {
    const server = this.#makeHttp1();
    server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) =>
      this.#onUpgrade(request, socket, head),
    );
    // Node's own connection listener still serves HTTP/1.1, but only after the protocol has been detected.
    const [serveHttp1] = server.listeners("connection");
    server.removeAllListeners("connection");
    const plaintext: ProtocolHandlers = {
      http1: (socket) => {
        this.#silent.delete(socket);
        this.#pending.addHttp1(socket);
        socket.once("close", () => this.#gate.forget(socket));
        serveHttp1?.call(server, socket);
      },
      http2: (socket) => {
        this.#silent.delete(socket);
        // Node's HTTP/1.1 server closes its side when the client does. Its HTTP/2 server leaves that to the socket.
        socket.allowHalfOpen = false;
        // Some clients never close their side, and Node would wait indefinitely.
        socket.once("finish", () => setTimeout(() => socket.destroy(), LINGER_MS).unref());
        this.#http2.emit("connection", socket);
      },
      tls: undefined,
      firstByteTimeoutMs: this.#limits.headersTimeoutMs,
    };
    const route = (socket: Socket, handlers: ProtocolHandlers): void => {
      this.#silent.add(socket);
      socket.once("close", () => this.#silent.delete(socket));
      routeConnection(socket, handlers);
    };
    const startTls = (socket: Socket): void => {
      this.#silent.delete(socket);
      this.#pending.startHandshake(socket);
      this.#tls?.emit("connection", socket);
    };
    // Node closes a connection whose handshake fails, so the error needs no handling.
    this.#tls
      ?.on("secureConnection", (socket) => {
        this.#pending.finishHandshake(socket);
        route(socket, plaintext);
      })
      .on("tlsClientError", () => undefined);
    const isStrict = this.#tls !== undefined && !this.#options.allowsPlaintext;
    const mixed = this.#tls === undefined ? plaintext : { ...plaintext, tls: startTls };
    // A plaintext HTTP/2 client could not read an HTTP/1.1 response, so it only fails the handshake.
    const outer = isStrict ? { ...mixed, http1: rejectPlaintext, http2: startTls } : mixed;
    server.on("connection", (socket: Socket) => {
      if (!this.#hasAdopted) this.#options.connectionLimit?.accept(socket, this.#sockets.size);
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
      route(socket, outer);
    });
    return server;
  }

  #makeHttp1(): Server {
    const limits = this.#limits;
    const server = createServer(
      {
        IncomingMessage: Http1Request,
        maxHeaderSize: limits.headerBytesMax,
        headersTimeout: limits.headersTimeoutMs,
        requestTimeout: limits.requestTimeoutMs,
        keepAliveTimeout: limits.keepAliveMs,
        connectionsCheckingInterval: Math.max(100, Math.min(1_000, limits.headersTimeoutMs / 4)),
      },
      (request: IncomingMessage, response: ServerResponse) => this.#onRequest(request, response),
    );
    handleParserErrors(server, limits);
    return server;
  }

  #makeHttp2(): Http2Server {
    const limits = this.#limits;
    const server = createHttp2Server(
      {
        settings: {
          maxConcurrentStreams: limits.streamsPerConnectionMax,
          maxHeaderListSize: limits.headerBytesMax,
        },
        maxSessionMemory: 16,
      },
      (request, response) => {
        request.stream.setTimeout(limits.requestTimeoutMs, () => {
          // The timeout applies only while the body is incomplete, because a long poll is idle for longer.
          if (!request.complete) request.stream.close();
        });
        this.#onRequest(request, response);
      },
    );
    server.on("session", (session) => {
      this.#sessions.add(session);
      session.setTimeout(limits.keepAliveMs, () => session.close());
      session.on("error", () => session.destroy());
      session.once("close", () => this.#sessions.delete(session));
      if (this.#draining) session.close();
    });
    server.on("sessionError", () => undefined);
    return server;
  }

  #onRequest(request: NodeRequest, response: NodeResponse): void {
    this.#pipelined.watch(request, response);
    this.#gate.onRequest(request.socket);
    const head = readHead(request);
    let route = findRoute(this.#routes, head);
    const limit = this.#options.connectionLimit;
    if (route !== undefined && limit?.isExcess(request.socket) === true) {
      route = routeExcess(limit, route, head, response);
    }
    const policy = route?.onGet === "static" ? undefined : this.#options.crossOrigin;
    const cors = policy?.corsHeaders(head);
    if (cors !== undefined) {
      for (const [name, value] of Object.entries(cors)) response.setHeader(name, value);
    }
    const intercepted = policy?.intercept(head, route?.onGet === "acts");
    if (route === undefined || intercepted !== undefined) {
      request.resume();
      this.#respond(response, intercepted ?? NOT_FOUND);
    } else if (route.kind === "plain") {
      this.#handlePlain(request, response, { route, head }).catch((error: unknown) =>
        this.#fail(response, error, head),
      );
    } else {
      if (NATIVE_SEND.test(head.path)) this.#countSend(request, response);
      route.handle(request, response);
    }
  }

  /** An HTTP/2 connection carries other calls beside its sends, so the gate leaves it to its limit on streams. */
  #countSend({ httpVersionMajor, socket }: NodeRequest, response: NodeResponse): void {
    if (httpVersionMajor !== 1 || isGone(response)) return;
    this.#gate.onSend(socket);
    response.once("close", () => this.#gate.onAnswered(socket));
  }

  async #handlePlain(
    request: NodeRequest,
    response: NodeResponse,
    matched: { readonly route: PlainRoute; readonly head: RequestHead },
  ): Promise<void> {
    const { handler } = matched.route;
    const { head } = matched;
    const body = await readBody(request, this.#limits, this.#bodyLimits);
    if (body.kind === "gone") return;
    if (body.kind === "rejected") {
      this.#reject(response, matched, body.rejection);
      return;
    }
    const { bytes, releasePermit } = body;
    const kind = handler.kindOf?.(head, bytes) ?? "operator";
    if (kind === "send") this.#countSend(request, response);
    const isAdmitted = await this.#scheduler.join(kind, bytes.length);
    if (!isAdmitted || isGone(response)) {
      this.#bodyLimits.budget.release(bytes.length);
      releasePermit?.();
      if (!isGone(response)) this.#reject(response, matched, { reason: "overloaded" });
      return;
    }
    const signal = new CallAborter();
    const charge = chargeFor(response, this.#options.writeBudget);
    signal.response = charge;
    let hasResponded = false;
    response.once("close", () => {
      this.#bodyLimits.budget.release(bytes.length);
      releasePermit?.();
      if (!hasResponded) signal.abort();
      charge?.release();
    });
    const { method, path, query, header } = head;
    const origin = this.#origins.of(request);
    const from = this.#origins.callerOf(request);
    const connection = connectionOf(request);
    const { headers } = request;
    const plain = {
      method,
      path,
      query,
      header,
      headers,
      body: bytes,
      origin,
      from,
      connection,
      signal,
    };
    const result = await handler.handle(plain);
    hasResponded = true;
    this.#respond(response, result, charge);
  }

  #reject(
    response: NodeResponse,
    { route, head }: { readonly route: PlainRoute; readonly head: RequestHead },
    rejection: BodyRejection,
  ): void {
    const { reason } = rejection;
    if (reason !== "too-large") this.#options.onRefusal?.(reason === "busy" ? BUSY : OVERLOADED);
    this.#respond(
      response,
      route.handler.formatRejection?.(head, rejection) ?? plainRejection(rejection),
    );
  }

  #fail(response: NodeResponse, error: unknown, head: RequestHead): void {
    // A cancellation means that the client disconnected, which is not an internal error.
    if (KQueueyError.is(error) && error.code === "CANCELLED") {
      if (!response.headersSent) this.#respond(response, CANCELLED);
      return;
    }
    this.#options.onFailure(error, head);
    if (response.headersSent) response.destroy();
    else this.#respond(response, FAILED);
  }

  #respond(response: NodeResponse, result: PlainResponse, charge?: ResponseCharge): void {
    const { writeTimeoutMs } = this.#limits;
    // A retry on the same connection would reach this node again, whereas a load balancer may choose another one.
    const lastOnConnection = this.#draining || result.status === 503;
    respond(response, result, { lastOnConnection, writeTimeoutMs, charge });
  }

  #onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.#pending.removeUpgraded(socket);
    socket.on("error", () => socket.destroy());
    const requestHead = readHead(request);
    const route = this.#routes.upgrades.find(({ path }) => path === requestHead.path);
    const rejection = this.#draining
      ? STOPPING
      : this.#options.crossOrigin.intercept(requestHead, true);
    if (route === undefined || rejection !== undefined)
      rejectUpgrade(socket, rejection ?? NOT_FOUND);
    else route.handle(request, socket, head);
  }
}

const TEXT = { "Content-Type": "text/plain; charset=utf-8" };
const NOT_FOUND: PlainResponse = { status: 404, headers: TEXT, body: "Not found.\n" };
const BUSY = { code: "THROTTLED", message: "too many request bytes are in flight" } as const;
const STOPPING: PlainResponse = { status: 503, headers: TEXT, body: "The node is stopping.\n" };
const FAILED: PlainResponse = { status: 500, headers: TEXT, body: "Internal server error.\n" };
const CANCELLED: PlainResponse = { status: 499, headers: TEXT, body: "The call was cancelled.\n" };

function plainRejection(rejection: BodyRejection): PlainResponse {
  switch (rejection.reason) {
    case "too-large": {
      const body = `The body is larger than ${rejection.bytesMax} bytes.\n`;
      return { status: 413, headers: TEXT, body };
    }
    case "overloaded":
      return { status: 429, headers: TEXT, body: `${OVERLOADED.message}\n` };
    case "busy":
      return {
        status: 503,
        headers: { ...TEXT, "Retry-After": "1" },
        body: "Too many request bytes are in flight; retry later.\n",
      };
  }
}

function isAddressInfo(address: AddressInfo | string | null): address is AddressInfo {
  return typeof address === "object" && address !== null;
}

/** Converts the error of a failed `listen` into CONFIG_INVALID. */
export function listenError(host: string, port: number, error: Error): KQueueyError {
  const code = "code" in error ? error.code : undefined;
  const reason =
    code === "EADDRINUSE"
      ? "is already in use: stop the process that listens on it, or choose another address with --client-listen"
      : code === "EADDRNOTAVAIL"
        ? "is not an address of this machine: choose another address with --client-listen"
        : `cannot be listened on: ${error.message}`;
  return new KQueueyError("CONFIG_INVALID", `The client address ${host}:${port} ${reason}.`, {
    details: { host, port },
    cause: error,
  });
}
