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
import type { Frame, FrameHeader, Method, MethodName, StreamHello } from "@kqueuey/contract";
import {
  beginFrame,
  CONNECTION_HEADROOM,
  callClassOf,
  decodeFrame,
  decodeMessage,
  encodeErrorPayload,
  FRAME_KIND,
  KQueueyError,
  METHOD,
  methodName,
  PROTOCOL_VERSION,
  StreamGoAwaySchema,
  StreamHelloSchema,
  type WireWriter,
} from "@kqueuey/contract";
import type { Delivery } from "../../../broker/broker.ts";
import { withCallId } from "../../../broker/call-id.ts";
import { CallAborter, IdentifiedSignal } from "../../../broker/call-signal.ts";
import { OVERLOADED } from "../../../http/request-scheduler.ts";
import { ResponseCharge, type ResponseSink } from "../../../http/write-budget.ts";
import type { Caller } from "../caller.ts";
import { rpcRequestKind } from "../request-kind.ts";
import type { StreamResponse } from "./stream-calls.ts";
import { type StreamContext, SWEEPS_PER_HEARTBEAT } from "./stream-context.ts";
import { StreamHandshake } from "./stream-handshake.ts";
import type { StreamSocket } from "./stream-socket.ts";

/** WebSocket close codes (RFC 6455, section 7.4.1). */
const CLOSE = {
  goingAway: 1001,
  protocolError: 1002,
  unsupportedData: 1003,
  policy: 1008,
} as const;

/** How often a client gets a sign of life while one of its frames is arriving. */
const UPLOAD_HEARTBEAT_MS = 250;

/** The time that the other nodes get for each client that reconnects to them when this node fails. */
const SPREAD_MS_PER_CONNECTION = 2;

const STOPPING = "the node is stopping";

const ANONYMOUS_CALLER = { principal: "anonymous" };

type SendDone = (error?: Error | null) => void;

/** A WebSocket, or an in-memory equivalent. */
export type FrameSocket = Omit<StreamSocket, "pendingBytes"> & { readonly pendingBytes?: number };

interface Call {
  readonly bytes: number;
  /** Cancels only this call. Undefined for calls that never wait long. */
  readonly hangUp: CallAborter | undefined;
  readonly charge: ResponseCharge;
}

/** Runs the stream protocol on one socket. */
export class StreamConnection {
  readonly #context: StreamContext;
  readonly #socket: FrameSocket;
  readonly #sink: ResponseSink;
  readonly #caller: Omit<Caller, "signal">;
  readonly #calls = new TransientMap<number, Call>();
  /** The prefix of the request ids of this connection's calls. */
  readonly #idPrefix: string;
  /** Aborted when the client disconnects. */
  readonly #hangUp = new CallAborter();
  #state: "handshake" | "open" | "closed" = "handshake";
  #handshake: StreamHandshake | undefined;
  #requestBytes = 0;
  /** When the send buffer became full, or undefined while it is not full. */
  #fullSinceMs: number | undefined;
  #paused = false;
  #lastActivityMs: number;
  #lastPingMs = 0;
  /** The number of sweeps since the last frame to the client. */
  #quietSweeps = 0;
  /** The spread in the latest heartbeat. */
  #statedSpreadMs = 0;
  #draining = false;
  #isGoAwaySent = false;
  /** Throws if the node has no room for this client. */
  readonly #admit: ((hello: StreamHello) => void) | undefined;

  constructor(
    context: StreamContext,
    socket: FrameSocket,
    caller: Omit<Caller, "signal"> = ANONYMOUS_CALLER,
    admit?: (hello: StreamHello) => void,
  ) {
    this.#admit = admit;
    this.#context = context;
    this.#socket = socket;
    this.#sink = {
      destroy: () => socket.terminate(),
      pendingBytes: () => socket.pendingBytes ?? 0,
    };
    this.#caller = caller;
    this.#idPrefix = Buffer.from(context.host.randomBytes(4)).toString("hex");
    this.#lastActivityMs = context.host.monotonicMs();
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
    this.#lastActivityMs = this.#context.host.monotonicMs();
  }

  /** Records that a part of a frame has arrived. The client's pings are queued behind that frame. */
  onPartialFrame(): void {
    const nowMs = this.#context.host.monotonicMs();
    const quietMs = nowMs - Math.max(this.#lastActivityMs, this.#lastPingMs);
    if (this.#state === "open" && quietMs >= UPLOAD_HEARTBEAT_MS) this.#pingUnreadClient(nowMs);
  }

  /** Shows a client whose pings cannot be read at the moment that the node is alive. */
  #pingUnreadClient(nowMs: number): void {
    this.#lastPingMs = nowMs;
    this.#whenResponsive(this.#ping);
  }

  /** An edge must give no sign of life while its engine is frozen. */
  #whenResponsive(run: () => void): void {
    const { whenResponsive } = this.#context.node;
    if (whenResponsive === undefined) run();
    else whenResponsive(run);
  }

  readonly #ping = (): void => this.#socket.ping();

  get #spreadMs(): number {
    const excess = this.#context.countConnections() - this.#context.limits.unspreadConnectionsMax;
    return Math.max(0, Math.ceil(excess * SPREAD_MS_PER_CONNECTION));
  }

  readonly #sendHeartbeat = (): void => {
    if (this.#state !== "open") return;
    this.#statedSpreadMs = this.#spreadMs;
    const header = { requestId: this.#statedSpreadMs, kind: FRAME_KIND.heartbeat };
    this.#send(header, EMPTY_RESPONSE.encode);
  };

  /** Handles the closing of the WebSocket, for any reason, by aborting all calls. */
  onClose(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#hangUp.abort();
    for (const call of this.#calls.values()) {
      call.hangUp?.abort();
      call.charge.release();
    }
  }

  /** Enforces timeouts, sends pings and heartbeats, and announces changes of the cluster. */
  sweep(): void {
    const { limits } = this.#context;
    const nowMs = this.#context.host.monotonicMs();
    const idleMs = nowMs - this.#lastActivityMs;
    if (this.#state === "closed") return;
    if (this.#handshake?.isOutdated === true) this.#sendWelcome(this.#handshake);
    if (this.#state === "handshake") {
      if (idleMs < limits.handshakeTimeoutMs) return;
      const text = `the client sent no hello frame within ${limits.handshakeTimeoutMs} ms`;
      this.#closeWithError(new KQueueyError("DEADLINE_EXCEEDED", text), CLOSE.policy);
    } else if (this.#fullSinceMs !== undefined) {
      if (nowMs - this.#fullSinceMs >= limits.slowReaderTimeoutMs) this.#socket.terminate();
    } else if (this.#paused) {
      // The socket is paused, so pongs are not read and idle time must not count.
      this.#lastActivityMs = nowMs;
      this.#pingUnreadClient(nowMs);
    } else if (idleMs >= limits.idleTimeoutMs) {
      this.#socket.terminate();
    } else if (idleMs >= limits.pingAfterMs) {
      this.#socket.ping();
    } else if (this.#spreadMs > 2 * this.#statedSpreadMs) {
      // A worker whose slots are full has no call in flight, and must learn that the fleet has grown.
      this.#whenResponsive(this.#sendHeartbeat);
    } else if (this.#calls.size > 0) {
      this.#quietSweeps += 1;
      if (this.#quietSweeps >= SWEEPS_PER_HEARTBEAT) this.#whenResponsive(this.#sendHeartbeat);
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
      case FRAME_KIND.heartbeat:
        throw malformed(`unexpected frame of kind ${frame.kind} from a client`);
    }
  }

  #onHello(hello: StreamHello): void {
    this.#admit?.(hello);
    this.#handshake = new StreamHandshake(this.#context, hello);
    this.#state = "open";
    this.#sendWelcome(this.#handshake);
    // A connection on standby gets no other heartbeat, and its client must also know that the fleet is large.
    if (this.#spreadMs > 0) this.#sendHeartbeat();
  }

  #sendWelcome(handshake: StreamHandshake): void {
    const payload = handshake.welcome();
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
    const { limits, scheduler } = this.#context;
    if (this.#calls.size >= limits.requestsInFlightMax * CONNECTION_HEADROOM[callClassOf(method)]) {
      const text = `this connection has reached its limit of ${limits.requestsInFlightMax} calls in flight`;
      const details = { retryAfterMs: 10 };
      this.#refuse(requestId, new KQueueyError("THROTTLED", text, { details }), METHOD[name]);
      return;
    }
    // A cancelled long poll must end at once, because it counts against the connection's calls in flight.
    const isLongPoll = method === METHOD.receive || method === METHOD.getResult;
    const hangUp = isLongPoll ? new CallAborter() : undefined;
    const signal = new IdentifiedSignal(hangUp ?? this.#hangUp, this.#idPrefix, requestId);
    const charge = new ResponseCharge(this.#context.writeBudget, this.#sink);
    signal.response = charge;
    const call: Call = { bytes: frame.bytes.length, hangUp, charge };
    this.#calls.set(requestId, call);
    this.#requestBytes += call.bytes;
    this.#applyBackpressure();
    const kind = rpcRequestKind(name);
    // A client may close its connection right after it has ended its leases, so those calls never wait.
    if (kind === "lease" || kind === "completion") this.#execute(name, frame, call, signal);
    else {
      scheduler.submit(kind, call.bytes, (isAdmitted) => {
        if (isAdmitted && !signal.aborted) {
          this.#execute(name, frame, call, signal);
          return;
        }
        this.#endCall(requestId);
        this.#refuse(requestId, signal.aborted ? CANCELLED : OVERLOADED, METHOD[name]);
      });
    }
  }

  #execute(name: MethodName, frame: Frame, call: Call, signal: IdentifiedSignal): void {
    const { requestId } = frame;
    const { principal, currentPrincipal, from, isEncrypted } = this.#caller;
    this.#context.calls[name]({ principal, currentPrincipal, from, isEncrypted, signal }, frame)
      .then((response) => this.#onResponse(requestId, METHOD[name], response, call))
      .catch((error: unknown) => {
        this.#endCall(requestId);
        call.charge.release();
        const known = KQueueyError.from(error);
        const { callId } = signal;
        if (known.code === "INTERNAL") this.#context.onFault(error, name, callId);
        const reported = known.code === "INTERNAL" ? INTERNAL : known;
        this.#fail(requestId, withCallId(reported, callId), METHOD[name]);
      });
  }

  #onResponse(
    requestId: number,
    method: Method,
    response: StreamResponse,
    { hangUp, charge }: Call,
  ): void {
    const unwanted = hangUp?.aborted ?? false;
    this.#endCall(requestId);
    const { delivery } = response;
    if (delivery !== undefined) {
      if (!this.#deliver({ requestId, method, unwanted }, response, delivery, charge))
        charge.release();
    } else if (this.#state === "open") {
      this.#respond({ requestId, kind: FRAME_KIND.response, method }, response, charge);
    }
  }

  /** Returns false if the messages were withheld. */
  #deliver(
    request: { readonly requestId: number; readonly method: Method; readonly unwanted: boolean },
    response: StreamResponse,
    delivery: Delivery,
    charge: ResponseCharge,
  ): boolean {
    const { requestId, method } = request;
    if (this.#state !== "open" || !this.#socket.open) {
      delivery.undelivered();
      return false;
    }
    if (request.unwanted) {
      delivery.undelivered();
      // The client cancelled the receive after its messages were leased. Send the same error as for an earlier cancel,
      // so that the client knows at once that no messages are coming.
      this.#fail(requestId, CANCELLED, method);
      return false;
    }
    if (delivery.count > 0) {
      if (this.#socket.bufferedBytes > this.#context.limits.sendBufferBytesMax) {
        delivery.undelivered();
        const text = "too many responses are unread on this connection; read them faster";
        const details = { retryAfterMs: 100 };
        this.#refuse(requestId, new KQueueyError("THROTTLED", text, { details }), method);
        return false;
      }
      if (!delivery.stillFresh(true)) {
        delivery.undelivered();
        this.#respond(
          { requestId, kind: FRAME_KIND.response, method },
          { ...EMPTY_RESPONSE, queue: response.queue, key: response.key },
          charge,
        );
        return false;
      }
    }
    const done: SendDone = (error) => {
      if (error === undefined || error === null) delivery.written();
      else delivery.undelivered();
    };
    try {
      this.#respond({ requestId, kind: FRAME_KIND.response, method }, response, charge, done);
    } catch (error) {
      delivery.undelivered();
      throw error;
    }
    return true;
  }

  #respond(
    header: FrameHeader,
    response: StreamResponse,
    charge: ResponseCharge,
    done?: SendDone,
  ): void {
    const { node } = this.#context;
    const { queue, key, encode } = response;
    const leaderUrl = node.leaderUrl(queue, key);
    // The leader hint saves the next call a forwarding hop. A client that is connected to the leader does not need it.
    if (leaderUrl === undefined || leaderUrl === node.clientUrl()) {
      this.#send(header, encode, done, charge);
      return;
    }
    const partitions = queue === undefined ? 0 : node.partitionsOf(queue);
    this.#send({ leaderUrl, partitions, ...header }, encode, done, charge);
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

  /** Fails a call that exceeds a limit, and reports it. */
  #refuse(requestId: number, error: KQueueyError, method: Method): void {
    this.#context.onRefusal?.(error);
    this.#fail(requestId, error, method);
  }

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

  #send(
    header: FrameHeader,
    encode: (writer: WireWriter) => void,
    done?: SendDone,
    charge?: ResponseCharge,
  ): void {
    const { writer } = this.#context;
    try {
      beginFrame(writer, header);
      encode(writer);
    } catch (error) {
      writer.reset();
      throw error;
    }
    const bytes = writer.take();
    this.#quietSweeps = 0;
    const onSent =
      charge?.beginWrite(bytes.length) === true ? releaseAfterWrite(charge, done) : done;
    this.#socket.send(
      bytes,
      bytes.length < LARGE_FRAME_BYTES ? onSent : recycleAfterWrite(writer, bytes, onSent),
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
    else this.#fullSinceMs ??= this.#context.host.monotonicMs();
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

function releaseAfterWrite(charge: ResponseCharge, done: SendDone | undefined): SendDone {
  return (error) => {
    charge.onProgress();
    charge.release();
    done?.(error);
  };
}

const INTERNAL = new KQueueyError("INTERNAL", "internal error; see the node's log for details");
const CANCELLED = new KQueueyError("CANCELLED", "the caller cancelled the call");
const EMPTY_RESPONSE: StreamResponse = { encode: () => undefined, delivery: undefined };

function malformed(reason: string): KQueueyError {
  return new KQueueyError("MALFORMED_REQUEST", `malformed stream: ${reason}`);
}
