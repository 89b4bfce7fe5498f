/**
 * The one listener on the client port: SQS, the native API over Connect and gRPC, health, and the
 * WebSocket upgrade of the stream. It turns Node's HTTP into plain values and back, and bounds what a
 * stranger can make grow: connections, header and body bytes, time.
 *
 * Stopping: no new connection is accepted, idle ones are closed, answers say "Connection: close"; what
 * is left after the grace period is cut.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createHttp2Server, type Http2Server, type Http2Session } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import { KQueueyError } from "@kqueuey/contract";
import { CallAborter } from "../broker/call-signal.ts";
import type { AddressRange } from "../config/parse.ts";
import { answerBadRequests } from "./bad-requests.ts";
import { Beginnings } from "./beginnings.ts";
import { BodyBudget, type BodyRoom, readBody } from "./body.ts";
import { BodyTurns } from "./body-turns.ts";
import { type ConnectionFront, routeConnection } from "./connection-front.ts";
import type { PlainResponse, Refusal, RequestHead } from "./exchange.ts";
import { Gathering } from "./gathering.ts";
import { connectionOf } from "./guard.ts";
import { readHead } from "./head.ts";
import { Http1Request } from "./http1-request.ts";
import { HTTP_LIMITS, type HttpLimits } from "./limits.ts";
import type { NodeRequest, NodeResponse } from "./node-types.ts";
import { Origins } from "./origin.ts";
import { QueuedAnswers } from "./queued-answers.ts";
import { isGone, refuseUpgrade, respond } from "./respond.ts";
import { findRoute, type PlainRoute, type Routes } from "./router.ts";

export interface ListenerOptions {
  readonly host: string;
  /** 0 takes a free port. */
  readonly port: number;
  readonly limits?: Partial<HttpLimits>;
  /** Whose word on a client's scheme and host counts; nobody's unless given. */
  readonly trustedProxies?: readonly AddressRange[];
  /** Connections are by TLS alone, with this certificate. */
  readonly certificate?: Certificate;
  /** Connections in clear text are taken all the same. */
  readonly takesClearText?: boolean;
  /** A handler threw: a fault of ours, answered 500. Wants a line in the log. */
  readonly onFailure?: (error: unknown, head: RequestHead) => void;
  /** More connections than may be: one was refused. */
  readonly onConnectionRefused?: () => void;
  /** A connection could not be accepted, for want of descriptors, say; the next one may be. */
  readonly onAcceptError?: (error: Error) => void;
}

export interface Certificate {
  readonly cert: Buffer;
  readonly key: Buffer;
}

export interface Listener {
  /** Starts accepting; throws CONFIG_INVALID when the address is taken or not ours. */
  listen(): Promise<{ readonly host: string; readonly port: number }>;
  /** Drains, then cuts what is left after `graceMs`; another call may cut sooner. */
  stop(graceMs: number): Promise<void>;
  /** New connections are shown this one. */
  renew(certificate: Certificate): void;
  /** Open connections, upgraded ones included. */
  readonly connections: number;
}

/** A listener for `routes`; it accepts nothing before `listen()`. */
export function createListener(options: ListenerOptions, routes: Routes): Listener {
  return new HttpListener(options, routes);
}

/** How often a listener that stops looks for connections that became idle. */
const IDLE_SWEEP_MS = 50;
/** How long it waits for the rest of what a client has begun to ask. */
const BEGINNINGS_MS = 1_000;
/** How long a client of HTTP/2 may take to close its end, once ours is closed. */
const LINGER_MS = 2_000;

class HttpListener implements Listener {
  readonly #options: ListenerOptions;
  readonly #limits: HttpLimits;
  readonly #routes: Routes;
  readonly #origins: Origins;
  readonly #room: BodyRoom;
  readonly #gathering = new Gathering();
  readonly #queued = new QueuedAnswers();
  /** The one that listens. */
  readonly #http1: Server;
  readonly #http2: Http2Server;
  /** Never listens: it is given connections, and gives back what is in them. */
  readonly #tls: TlsServer | undefined;
  readonly #sockets = new Set<Socket>();
  /** Connections that have not said a byte yet: no server knows them. */
  readonly #silent = new Set<Socket>();
  readonly #beginnings = new Beginnings();
  readonly #sessions = new Set<Http2Session>();
  #draining = false;
  #drained: Promise<void> | undefined;

  constructor(options: ListenerOptions, routes: Routes) {
    this.#options = options;
    this.#limits = { ...HTTP_LIMITS, ...options.limits };
    this.#routes = routes;
    this.#origins = new Origins(options.trustedProxies ?? []);
    const { bodyBytesInFlightMax, largeBodyBytesMax, largeBodyWaitMs } = this.#limits;
    this.#room = {
      budget: new BodyBudget(bodyBytesInFlightMax),
      turns: new BodyTurns(largeBodyBytesMax, largeBodyWaitMs),
    };
    this.#http2 = this.#makeHttp2();
    const { certificate } = options;
    const shaking = {
      ALPNProtocols: ["h2", "http/1.1"],
      handshakeTimeout: this.#limits.headersTimeoutMs,
    };
    this.#tls =
      certificate === undefined ? undefined : createTlsServer({ ...certificate, ...shaking });
    this.#http1 = this.#makeFront();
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
      this.#http1.listen({ host, port, backlog: 1_024 }, () => {
        this.#http1.off("error", onError);
        this.#http1.on("error", (error) => this.#options.onAcceptError?.(error));
        this.#http1.on("drop", () => this.#options.onConnectionRefused?.());
        const address = this.#http1.address();
        resolve({ host, port: isAddressInfo(address) ? address.port : port });
      });
    });
  }

  async stop(graceMs: number): Promise<void> {
    const cut = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, graceMs);
    this.#drained ??= this.#drain();
    await this.#drained;
    clearTimeout(cut);
  }

  #drain(): Promise<void> {
    this.#draining = true;
    return new Promise((resolve) => {
      this.#http1.close(() => {
        clearInterval(sweep);
        resolve();
      });
      // Connections that are idle now are closed by that; those whose last answer is still to come, by this.
      const beganMs = performance.now();
      const sweep = setInterval(() => {
        this.#http1.closeIdleConnections();
        if (performance.now() - beganMs < BEGINNINGS_MS) return;
        this.#beginnings.cut();
        this.#cutSilent();
      }, IDLE_SWEEP_MS);
      this.#cutSilent();
      for (const session of this.#sessions) session.close();
    });
  }

  #cutSilent(): void {
    for (const socket of this.#silent) socket.destroy();
  }

  /** The server that listens: it counts connections and gives each to the server of its kind. */
  #makeFront(): Server {
    const server = this.#makeHttp1();
    server.maxConnections = this.#limits.connectionsMax;
    server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) =>
      this.#onUpgrade(request, socket, head),
    );
    // Node's own reader of connections stays in charge, after the first bytes told the version.
    const [serveHttp1] = server.listeners("connection");
    server.removeAllListeners("connection");
    const front: ConnectionFront = {
      http1: (socket) => {
        this.#silent.delete(socket);
        this.#beginnings.add(socket);
        serveHttp1?.call(server, socket);
      },
      http2: (socket) => {
        this.#silent.delete(socket);
        // Node's reader of HTTP/1.1 ends its side when the client does; that of HTTP/2 leaves it to the socket.
        socket.allowHalfOpen = false;
        // Some never do, and Node would wait for as long.
        socket.once("finish", () => setTimeout(() => socket.destroy(), LINGER_MS).unref());
        this.#http2.emit("connection", socket);
      },
      firstByteTimeoutMs: this.#limits.headersTimeoutMs,
    };
    const route = (socket: Socket, to: ConnectionFront): void => {
      this.#silent.add(socket);
      socket.once("close", () => this.#silent.delete(socket));
      routeConnection(socket, to);
    };
    const shake = (socket: Socket): void => {
      this.#silent.delete(socket);
      this.#beginnings.shake(socket);
      this.#tls?.emit("connection", socket);
    };
    // What is no TLS ends by itself.
    this.#tls
      ?.on("secureConnection", (socket) => {
        this.#beginnings.endShake(socket);
        route(socket, front);
      })
      .on("tlsClientError", () => undefined);
    const isStrict = this.#tls !== undefined && this.#options.takesClearText !== true;
    const mixed = this.#tls === undefined ? front : { ...front, tls: shake };
    // Whatever comes is for TLS to judge. Who says nothing, as health checks do, is nobody's yet, here too.
    const outer = isStrict ? { ...mixed, http1: shake, http2: shake } : mixed;
    server.on("connection", (socket: Socket) => {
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
    answerBadRequests(server, limits);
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
          // Only while the body is awaited: a waiting poll is silent for longer.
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
    this.#queued.watch(request, response);
    const head = readHead(request);
    const route = findRoute(this.#routes, head);
    if (route === undefined) {
      request.resume();
      this.#respond(response, NOT_FOUND);
    } else if (route.kind === "plain") {
      this.#answer(request, response, { route, head }).catch((error: unknown) =>
        this.#fail(response, error, head),
      );
    } else {
      route.handle(request, response);
    }
  }

  async #answer(
    request: NodeRequest,
    response: NodeResponse,
    matched: { readonly route: PlainRoute; readonly head: RequestHead },
  ): Promise<void> {
    const { handler } = matched.route;
    const { head } = matched;
    const body = await readBody(request, this.#limits, this.#room);
    if (body.kind === "gone") return;
    if (body.kind === "refused") {
      const refused = handler.refuse?.(head, body.refusal) ?? plainRefusal(body.refusal);
      this.#respond(response, refused);
      return;
    }
    await this.#gathering.join();
    const { bytes, endTurn } = body;
    if (isGone(response)) {
      this.#room.budget.give(bytes.length);
      endTurn?.();
      return;
    }
    const signal = new CallAborter();
    let answered = false;
    response.once("close", () => {
      this.#room.budget.give(bytes.length);
      endTurn?.();
      if (!answered) signal.abort();
    });
    const { method, path, query, header } = head;
    const origin = this.#origins.of(request);
    const from = this.#origins.callerOf(request);
    const connection = connectionOf(request);
    const plain = { method, path, query, header, body: bytes, origin, from, connection, signal };
    const answer = await handler.handle(plain);
    answered = true;
    this.#respond(response, answer);
  }

  #fail(response: NodeResponse, error: unknown, head: RequestHead): void {
    // A caller that hung up gets no answer, and its end is no fault.
    if (KQueueyError.is(error) && error.code === "CANCELLED") {
      if (!response.headersSent) this.#respond(response, CANCELLED);
      return;
    }
    this.#options.onFailure?.(error, head);
    if (response.headersSent) response.destroy();
    else this.#respond(response, FAILED);
  }

  #respond(response: NodeResponse, answer: PlainResponse): void {
    const { writeTimeoutMs } = this.#limits;
    respond(response, answer, { lastOnConnection: this.#draining, writeTimeoutMs });
  }

  #onUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.#beginnings.leave(socket);
    socket.on("error", () => socket.destroy());
    const { path } = readHead(request);
    const route = this.#routes.upgrades.find((candidate) => candidate.path === path);
    if (route === undefined || this.#draining) {
      const status = this.#draining ? "503 Service Unavailable" : "404 Not Found";
      const lines = `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`;
      refuseUpgrade(socket, lines);
    } else {
      route.handle(request, socket, head);
    }
  }
}

const TEXT = { "Content-Type": "text/plain; charset=utf-8" };
const NOT_FOUND: PlainResponse = { status: 404, headers: TEXT, body: "Nothing is served here.\n" };
const FAILED: PlainResponse = { status: 500, headers: TEXT, body: "An internal fault.\n" };
const CANCELLED: PlainResponse = { status: 499, headers: TEXT, body: "The call was cancelled.\n" };

function plainRefusal(refusal: Refusal): PlainResponse {
  switch (refusal.reason) {
    case "too-large": {
      const body = `The body is larger than ${refusal.bytesMax} bytes.\n`;
      return { status: 413, headers: TEXT, body };
    }
    case "busy":
      return {
        status: 503,
        headers: { ...TEXT, "Retry-After": "1" },
        body: "Too many bytes are being read at once; try again.\n",
      };
  }
}

function isAddressInfo(address: AddressInfo | string | null): address is AddressInfo {
  return typeof address === "object" && address !== null;
}

function listenError(host: string, port: number, error: Error): KQueueyError {
  const code = "code" in error ? error.code : undefined;
  const why =
    code === "EADDRINUSE"
      ? "is already in use: end what listens there, or choose another with --client-listen"
      : code === "EADDRNOTAVAIL"
        ? "is not an address of this machine"
        : `can't be listened on: ${error.message}`;
  return new KQueueyError("CONFIG_INVALID", `The client address ${host}:${port} ${why}.`, {
    details: { host, port },
    cause: error,
  });
}
