/**
 * The server side of one client's WebSocket stream: the handshake, the calls in flight and their responses.
 *
 *     handshake --hello--> open --close, malformed frame, slow reader, disconnect--> closed
 *
 * Each connection has three limits:
 * - Calls beyond the in-flight limit are throttled.
 * - While too many request bytes are in flight, the socket is paused.
 * - While too many response bytes are unread, the socket is paused and new receives are undone: their messages return
 *   to the queue. A client that reads nothing for too long is disconnected.
 *
 * A disconnect or a cancel frame aborts the call's signal, so a waiting long poll leases no messages. Malformed input
 * causes at most a typed error.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { TransientMap } from "@kqueuey/base";
import type { Frame, FrameHeader, Method, PartitionKey, StreamHello } from "@kqueuey/contract";
import {
  beginFrame,
  decodeFrame,
  decodeMessage,
  encodeErrorPayload,
  FRAME_BYTES_MAX,
  FRAME_KIND,
  HANDSHAKE_TIMEOUT_MS,
  KQueueyError,
  METHOD,
  methodName,
  PROTOCOL_VERSION,
  PROTOCOL_VERSION_MIN,
  REQUESTS_IN_FLIGHT_MAX,
  StreamGoAwaySchema,
  StreamHelloSchema,
  StreamWelcomeSchema,
  type WireWriter,
} from "@kqueuey/contract";
import type { Delivery } from "../../broker/broker.ts";
import { withCallId } from "../../broker/call-id.ts";
import { CallAborter, IdentifiedSignal } from "../../broker/call-signal.ts";
import type { ClusterDirectory } from "../../members/cluster-directory.ts";
import type { Caller } from "./calls.ts";
import type { OnFault } from "./connect-services.ts";
import type { StreamCall, StreamResponse } from "./stream-calls.ts";
import type { StreamSocket } from "./stream-socket.ts";

/** The limits of the stream. They apply to each connection unless stated otherwise. */
export interface StreamLimits {
  /** The maximum total size of the incomplete messages on all connections. Beyond it, connections are closed. */
  readonly partialMessageBytesMax: number;
  /** The maximum number of calls in flight. */
  readonly requestsInFlightMax: number;
  /** The maximum total size of the request frames in flight. Beyond it the socket is paused. */
  readonly requestBytesInFlightMax: number;
  /**
   * The maximum size of unread responses. Beyond it the socket is paused, and newly leased messages return to their
   * queue instead of being sent.
   */
  readonly sendBufferBytesMax: number;
  /** How long the send buffer may stay full before the client is disconnected. */
  readonly slowReaderTimeoutMs: number;
  /** How long a client may take to send its hello frame. */
  readonly handshakeTimeoutMs: number;
  /** A client that is idle for this long is pinged. A client that is idle for twice as long is disconnected. */
  readonly pingIntervalMs: number;
}

/** The default limits, sized for a small machine. */
export const STREAM_LIMITS: StreamLimits = {
  partialMessageBytesMax: 256 * 1_048_576,
  requestsInFlightMax: REQUESTS_IN_FLIGHT_MAX,
  requestBytesInFlightMax: 16 * 1_048_576,
  sendBufferBytesMax: 16 * 1_048_576,
  slowReaderTimeoutMs: 30_000,
  handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
  pingIntervalMs: 20_000,
};

/** The information about this node that the stream reports to clients. */
export interface StreamNode {
  readonly clusterId: string;
  readonly nodeId: number;
  /** This node's own client URL. */
  readonly clientUrl: () => string;
  /**
   * The client URL of the leader of the queue's Raft group, or of group 0 if there is no such queue. It may be this
   * node's. Undefined while the leader is unknown. `key` selects one partition of a partitioned queue.
   */
  readonly leaderUrl: (queue?: string, key?: PartitionKey) => string | undefined;
  /** The number of partitions that take the queue's new messages, or 0 if the queue is not partitioned. */
  readonly partitionsOf?: (queue: string) => number;
  /** The cluster's feature level, as far as this node knows. */
  readonly featureLevel: () => number;
  /** The cluster's identity and members. It returns the same object for as long as they do not change. */
  readonly directory?: () => ClusterDirectory;
  /** Calls `run` once the engine is known to respond. Only an edge has this, because its engine is another process. */
  readonly whenResponsive?: (run: () => void) => void;
}

/** State shared by all stream connections of a node. */
export interface StreamContext {
  readonly node: StreamNode;
  readonly limits: StreamLimits;
  readonly calls: Readonly<Record<keyof typeof METHOD, StreamCall>>;
  /** Frames are encoded synchronously, so all connections can share one writer. */
  readonly writer: WireWriter;
  readonly monotonicMs: () => number;
  readonly onFault: OnFault;
}

/** The first protocol version whose clients use the identity and the members in a welcome frame. */
const DIRECTORY_VERSION = 13;

/** WebSocket close codes (RFC 6455, section 7.4.1). */
const CLOSE = {
  goingAway: 1001,
  protocolError: 1002,
  unsupportedData: 1003,
  policy: 1008,
} as const;

/** How often a client gets a sign of life while one of its frames is arriving. */
const UPLOAD_HEARTBEAT_MS = 250;

const STOPPING = "the node is stopping";

/** The first protocol version in which clients accept repeated welcome frames. */
const REPEATED_WELCOME_VERSION = 9;

const ANONYMOUS_CALLER = { principal: "anonymous" };

type SendDone = (error?: Error | null) => void;

/** A WebSocket, or an in-memory equivalent. */
export type FrameSocket = Pick<StreamSocket, keyof StreamSocket>;

interface Call {
  readonly bytes: number;
  /** Cancels only this call. Undefined for calls that never wait long. */
  readonly hangUp: CallAborter | undefined;
}

/** Runs the stream protocol on one socket. */
export class StreamConnection {
  readonly #context: StreamContext;
  readonly #socket: FrameSocket;
  readonly #caller: Omit<Caller, "signal">;
  readonly #calls = new TransientMap<number, Call>();
  /** The prefix of the request ids of this connection's calls. */
  readonly #idPrefix = crypto.randomUUID().slice(0, 8);
  /** Aborted when the client disconnects. */
  readonly #hangUp = new CallAborter();
  #state: "handshake" | "open" | "closed" = "handshake";
  #hello: StreamHello | undefined;
  /** The feature level most recently sent to the client. */
  #announcedDirectory: ClusterDirectory | undefined;
  #announcedLevel = 0;
  #requestBytes = 0;
  /** When the send buffer became full, or undefined while it is not full. */
  #fullSinceMs: number | undefined;
  #paused = false;
  #lastActivityMs: number;
  #lastHeartbeatMs = 0;
  #draining = false;
  #isGoAwaySent = false;

  constructor(
    context: StreamContext,
    socket: FrameSocket,
    caller: Omit<Caller, "signal"> = ANONYMOUS_CALLER,
  ) {
    this.#context = context;
    this.#socket = socket;
    this.#caller = caller;
    this.#lastActivityMs = context.monotonicMs();
    socket.onDrain(() => this.#applyBackpressure());
  }

  /** The number of calls in flight. */
  get inFlight(): number {
    return this.#calls.size;
  }

  /** Handles an incoming WebSocket message. */
  onMessage(bytes: Uint8Array, isBinary: boolean): void {
    this.onActivity();
    if (this.#state === "closed") return;
    if (!isBinary) {
      this.#closeWithError(
        malformed("received a text message, but frames must be binary"),
        CLOSE.unsupportedData,
      );
      return;
    }
    try {
      this.#onFrame(decodeFrame(bytes));
    } catch (error) {
      this.#closeWithError(KQueueyError.from(error), CLOSE.protocolError);
    }
  }

  /** Records activity from the client, which resets the idle timer. */
  onActivity(): void {
    this.#lastActivityMs = this.#context.monotonicMs();
  }

  /** Records that a part of a frame has arrived. The client's pings are queued behind that frame. */
  onPartialFrame(): void {
    const nowMs = this.#context.monotonicMs();
    const quietMs = nowMs - Math.max(this.#lastActivityMs, this.#lastHeartbeatMs);
    if (this.#state === "open" && quietMs >= UPLOAD_HEARTBEAT_MS) this.#sendHeartbeat(nowMs);
  }

  /** Shows a client whose pings cannot be read at the moment that the node is alive. */
  #sendHeartbeat(nowMs: number): void {
    const { whenResponsive } = this.#context.node;
    this.#lastHeartbeatMs = nowMs;
    if (whenResponsive === undefined) this.#ping();
    else whenResponsive(this.#ping);
  }

  readonly #ping = (): void => this.#socket.ping();

  /** Handles the closing of the WebSocket, for any reason, by aborting all calls. */
  onClose(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#hangUp.abort();
    for (const call of this.#calls.values()) call.hangUp?.abort();
  }

  /** Enforces timeouts, sends pings and announces a new feature level. Called about once a second. */
  sweep(): void {
    const { limits } = this.#context;
    const nowMs = this.#context.monotonicMs();
    const idleMs = nowMs - this.#lastActivityMs;
    if (this.#state === "closed") return;
    this.#announceLevel();
    if (this.#state === "handshake") {
      if (idleMs < limits.handshakeTimeoutMs) return;
      const text = `the client sent no hello frame within ${limits.handshakeTimeoutMs} ms`;
      this.#closeWithError(new KQueueyError("DEADLINE_EXCEEDED", text), CLOSE.policy);
    } else if (this.#fullSinceMs !== undefined) {
      if (nowMs - this.#fullSinceMs >= limits.slowReaderTimeoutMs) this.#socket.terminate();
    } else if (this.#paused) {
      // The socket is paused, so pongs are not read and idle time must not count.
      this.#lastActivityMs = nowMs;
      this.#sendHeartbeat(nowMs);
    } else if (idleMs >= 2 * limits.pingIntervalMs) {
      this.#socket.terminate();
    } else if (idleMs >= limits.pingIntervalMs) {
      this.#socket.ping();
    }
  }

  /** Asks the client to reconnect to another node. Calls continue in the meantime. */
  goAway(reason: string): void {
    if (this.#state !== "open") return;
    this.#isGoAwaySent = true;
    const leaderUrl = this.#context.node.leaderUrl();
    const message = create(StreamGoAwaySchema, { reason, leaderUrl });
    const payload = toBinary(StreamGoAwaySchema, message);
    this.#send({ requestId: 0, kind: FRAME_KIND.goAway }, (writer) => writer.raw(payload));
  }

  /** Closes the connection as soon as no call is in flight. */
  drain(): void {
    this.#draining = true;
    // This client connected after the other clients were sent a go-away frame. Without that frame it would keep making
    // calls, and the drain would never finish.
    if (!this.#isGoAwaySent) this.goAway(STOPPING);
    this.#maybeClose();
  }

  #maybeClose(): void {
    if (!this.#draining || this.#calls.size > 0) return;
    this.#socket.close(CLOSE.goingAway, STOPPING);
  }

  #onFrame(frame: Frame): void {
    if (this.#state === "handshake") {
      if (frame.kind !== FRAME_KIND.hello) throw malformed("the first frame must be a hello");
      this.#onHello(decodeMessage(StreamHelloSchema, frame.bytes, frame.payloadStart));
      return;
    }
    switch (frame.kind) {
      case FRAME_KIND.request:
        this.#onRequest(frame);
        return;
      case FRAME_KIND.cancel:
        this.#calls.get(frame.requestId)?.hangUp?.abort();
        return;
      case FRAME_KIND.hello:
      case FRAME_KIND.welcome:
      case FRAME_KIND.response:
      case FRAME_KIND.error:
      case FRAME_KIND.goAway:
        throw malformed(`unexpected frame of kind ${frame.kind} from a client`);
    }
  }

  #onHello(hello: StreamHello): void {
    const { node } = this.#context;
    if (
      hello.protocolVersion < PROTOCOL_VERSION_MIN ||
      hello.protocolVersionMin > PROTOCOL_VERSION
    ) {
      throw new KQueueyError(
        "UNSUPPORTED",
        `the client supports protocol versions ${hello.protocolVersionMin} to ` +
          `${hello.protocolVersion}, this node ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION}; ` +
          "upgrade the older one",
      );
    }
    if (hello.clusterId !== undefined && hello.clusterId !== node.clusterId) {
      throw new KQueueyError(
        "INVALID_ARGUMENT",
        `this node belongs to the cluster ${node.clusterId}, not to ${hello.clusterId}`,
      );
    }
    this.#state = "open";
    this.#hello = hello;
    this.#sendWelcome(hello);
  }

  /**
   * Sends another welcome frame if the members or the identity have changed, or the feature level has risen. The level
   * rises when an operator upgrades the cluster.
   */
  #announceLevel(): void {
    const hello = this.#hello;
    if (hello === undefined || hello.protocolVersion < REPEATED_WELCOME_VERSION) return;
    const { node } = this.#context;
    const hasNewDirectory =
      hello.protocolVersion >= DIRECTORY_VERSION && node.directory?.() !== this.#announcedDirectory;
    if (hasNewDirectory || node.featureLevel() > this.#announcedLevel) this.#sendWelcome(hello);
  }

  #sendWelcome(hello: StreamHello): void {
    const { node, limits } = this.#context;
    const leaderUrl = node.leaderUrl();
    const directory = node.directory?.();
    this.#announcedLevel = node.featureLevel();
    this.#announcedDirectory = directory;
    const message = create(StreamWelcomeSchema, {
      protocolVersion: Math.min(hello.protocolVersion, PROTOCOL_VERSION),
      clusterId: node.clusterId,
      nodeId: node.nodeId,
      maxRequestsInFlight: limits.requestsInFlightMax,
      maxFrameBytes: FRAME_BYTES_MAX,
      featureLevel: this.#announcedLevel,
      ...(directory && {
        clusterIdentity: directory.identity,
        memberUrls: [...directory.memberUrls],
      }),
      leaderUrl,
    });
    const payload = toBinary(StreamWelcomeSchema, message);
    this.#send({ requestId: 0, kind: FRAME_KIND.welcome }, (writer) => writer.raw(payload));
  }

  #onRequest(frame: Frame): void {
    const { requestId, method } = frame;
    const name = methodName(method);
    if (name === undefined) {
      const text = `unknown method ${method} in protocol version ${PROTOCOL_VERSION}: upgrade the server, or use a client of the same version`;
      this.#fail(requestId, new KQueueyError("UNSUPPORTED", text));
      return;
    }
    if (this.#calls.has(requestId)) {
      throw malformed(`request id ${requestId} is already in flight`);
    }
    const { limits, calls } = this.#context;
    if (this.#calls.size >= limits.requestsInFlightMax) {
      const text = `this connection has reached its limit of ${limits.requestsInFlightMax} calls in flight`;
      const details = { retryAfterMs: 10 };
      this.#fail(requestId, new KQueueyError("THROTTLED", text, { details }), METHOD[name]);
      return;
    }
    // A cancelled long poll must end at once, because it counts against the connection's calls in flight.
    const isLongPoll = method === METHOD.receive || method === METHOD.getResult;
    const hangUp = isLongPoll ? new CallAborter() : undefined;
    const signal = new IdentifiedSignal(hangUp ?? this.#hangUp, this.#idPrefix, requestId);
    const call: Call = { bytes: frame.bytes.length, hangUp };
    this.#calls.set(requestId, call);
    this.#requestBytes += call.bytes;
    this.#applyBackpressure();
    const { principal, currentPrincipal, from, isEncrypted } = this.#caller;
    calls[name]({ principal, currentPrincipal, from, isEncrypted, signal }, frame)
      .then((response) => this.#onResponse(requestId, METHOD[name], response))
      .catch((error: unknown) => {
        this.#endCall(requestId);
        const known = KQueueyError.from(error);
        const { callId } = signal;
        if (known.code === "INTERNAL") this.#context.onFault(error, name, callId);
        const reported = known.code === "INTERNAL" ? INTERNAL : known;
        this.#fail(requestId, withCallId(reported, callId), METHOD[name]);
      });
  }

  #onResponse(requestId: number, method: Method, response: StreamResponse): void {
    const call = this.#calls.get(requestId);
    const unwanted = call?.hangUp?.aborted ?? false;
    this.#endCall(requestId);
    const { delivery } = response;
    if (delivery !== undefined) {
      this.#deliver({ requestId, method, unwanted }, response, delivery);
    } else if (this.#state === "open") {
      this.#respond({ requestId, kind: FRAME_KIND.response, method }, response);
    }
  }

  #deliver(
    request: { readonly requestId: number; readonly method: Method; readonly unwanted: boolean },
    response: StreamResponse,
    delivery: Delivery,
  ): void {
    const { requestId, method } = request;
    if (this.#state !== "open" || !this.#socket.open) {
      delivery.undelivered();
      return;
    }
    if (request.unwanted) {
      delivery.undelivered();
      // The client cancelled the receive after its messages were leased. Send the same error as for an earlier cancel,
      // so that the client knows at once that no messages are coming.
      this.#fail(requestId, CANCELLED, method);
      return;
    }
    if (delivery.count > 0) {
      if (this.#socket.bufferedBytes > this.#context.limits.sendBufferBytesMax) {
        delivery.undelivered();
        const text = "too many responses are unread on this connection; read them faster";
        const details = { retryAfterMs: 100 };
        this.#fail(requestId, new KQueueyError("THROTTLED", text, { details }), method);
        return;
      }
      if (!delivery.stillFresh()) {
        delivery.undelivered();
        this.#respond(
          { requestId, kind: FRAME_KIND.response, method },
          { ...EMPTY_RESPONSE, queue: response.queue, key: response.key },
        );
        return;
      }
    }
    const done: SendDone = (error) => {
      if (error === undefined || error === null) delivery.written();
      else delivery.undelivered();
    };
    try {
      this.#respond({ requestId, kind: FRAME_KIND.response, method }, response, done);
    } catch (error) {
      delivery.undelivered();
      throw error;
    }
  }

  #respond(header: FrameHeader, response: StreamResponse, done?: SendDone): void {
    const { node } = this.#context;
    const { queue, key, encode } = response;
    const leaderUrl = node.leaderUrl(queue, key);
    // The leader hint saves the next call a forwarding hop. A client that is connected to the leader does not need it.
    if (leaderUrl === undefined || leaderUrl === node.clientUrl()) {
      this.#send(header, encode, done);
      return;
    }
    const partitions = queue === undefined ? 0 : (node.partitionsOf?.(queue) ?? 0);
    this.#send({ leaderUrl, partitions, ...header }, encode, done);
  }

  #endCall(requestId: number): void {
    const call = this.#calls.get(requestId);
    if (call === undefined) return;
    this.#calls.delete(requestId);
    this.#requestBytes -= call.bytes;
    this.#applyBackpressure();
    // Deferred so that this call's response is written before the connection closes.
    if (this.#draining) queueMicrotask(() => this.#maybeClose());
  }

  /** Sends an error response for one call. */
  #fail(requestId: number, error: KQueueyError, method?: Method): void {
    if (this.#state === "closed") return;
    const header = {
      requestId,
      kind: FRAME_KIND.error,
      ...(method === undefined ? {} : { method }),
    };
    this.#send(header, (writer) => writer.raw(encodeErrorPayload(error)));
  }

  /** Sends a connection-level error and closes the connection. */
  #closeWithError(error: KQueueyError, code: number): void {
    this.#fail(0, error);
    // A close reason has at most 123 bytes (RFC 6455, section 5.5).
    this.#socket.close(code, error.code);
    this.onClose();
  }

  #send(header: FrameHeader, encode: (writer: WireWriter) => void, done?: SendDone): void {
    const { writer } = this.#context;
    try {
      beginFrame(writer, header);
      encode(writer);
    } catch (error) {
      writer.reset();
      throw error;
    }
    const bytes = writer.take();
    this.#socket.send(
      bytes,
      bytes.length < LARGE_FRAME_BYTES ? done : recycleAfterWrite(writer, bytes, done),
    );
    this.#applyBackpressure();
  }

  /**
   * Applies backpressure: pauses the socket while the request or response limit is exceeded, and resumes it otherwise.
   */
  #applyBackpressure(): void {
    const { limits } = this.#context;
    const full = this.#socket.bufferedBytes > limits.sendBufferBytesMax;
    if (!full) this.#fullSinceMs = undefined;
    else this.#fullSinceMs ??= this.#context.monotonicMs();
    const shouldPause = full || this.#requestBytes > limits.requestBytesInFlightMax;
    if (shouldPause === this.#paused) return;
    this.#paused = shouldPause;
    if (shouldPause) this.#socket.pause();
    else this.#socket.resume();
  }
}

/** Frames of at least this size have their own buffer, which is worth reusing. */
const LARGE_FRAME_BYTES = 16 * 1024;

/** Returns the buffer to the writer after a successful write. After a failed write the socket may still refer to it. */
function recycleAfterWrite(
  writer: WireWriter,
  bytes: Uint8Array,
  done: SendDone | undefined,
): SendDone {
  return (error) => {
    if (error === undefined || error === null) writer.giveBack(bytes);
    done?.(error);
  };
}

const INTERNAL = new KQueueyError("INTERNAL", "internal error; see the node's log for details");
const CANCELLED = new KQueueyError("CANCELLED", "the caller cancelled the call");
const EMPTY_RESPONSE: StreamResponse = { encode: () => undefined, delivery: undefined };

function malformed(reason: string): KQueueyError {
  return new KQueueyError("MALFORMED_REQUEST", `malformed stream: ${reason}`);
}
