/**
 * One client connection to a node of `createTestCluster`. The connection is a proxy in front of the one queue engine
 * that all nodes share. It asks the test's `intercept` callback whether to execute, drop or fail each request (the
 * verdict). In responses, it replaces the engine's node id and leader with those that the test has set.
 */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  beginFrame,
  decodeFrame,
  descriptorOf,
  encodeErrorPayload,
  FRAME_KIND,
  type Frame,
  type FrameHeader,
  KQueueyError,
  METHOD,
  type MethodName,
  methodName,
  type StatusResponse,
  StatusResponseSchema,
  StreamGoAwaySchema,
  StreamHelloSchema,
  StreamWelcomeSchema,
  WireWriter,
} from "@kqueuey/contract";
import type { SocketEvents, StreamSocket, Timers } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import type { SharedEngine } from "./shared-engine.ts";
import type { TestRequest, Verdict } from "./test-node.ts";

/** A node's identity and its view of the scripted cluster. */
export interface ProxyDeps {
  readonly engine: SharedEngine;
  readonly timers: Timers;
  /** Whether `timers` is the host's clock, which advances without notifying the engine. */
  readonly isRealTime: boolean;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly url: string;
  leaderUrl(): string | undefined;
  intercept(request: TestRequest): Verdict;
  /** Replaces the members and the leader in the engine's status with the scripted ones. */
  rewriteStatus(status: StatusResponse): StatusResponse;
}

/** The state of the node that owns a connection. */
interface ConnectionOwner {
  isPaused(): boolean;
  onClosed(): void;
}

/** The engine's own tick interval. */
const TICK_MS = 10;

/** The client's socket to a scripted node. */
export class ProxyConnection implements StreamSocket {
  readonly #deps: ProxyDeps;
  readonly #client: SocketEvents;
  readonly #owner: ConnectionOwner;
  readonly #upstream: StreamSocket;
  readonly #writer = new WireWriter();
  /** The frame ids of the calls that the engine is executing. */
  readonly #inFlight = new Set<number>();
  /** The frame ids of the calls whose response must be lost (the verdict "lose"). */
  readonly #losing = new Set<number>();
  /** The traffic in both directions that is held up while the node is paused. */
  #backlog: (() => void)[] = [];
  #isOpen = true;
  #cancelTick: (() => void) | undefined;

  constructor(deps: ProxyDeps, client: SocketEvents, owner: ConnectionOwner) {
    this.#deps = deps;
    this.#client = client;
    this.#owner = owner;
    this.#upstream = deps.engine.connect({
      opened: () => client.opened(),
      received: (bytes) => this.#unlessPaused(() => this.#onEngineFrame(decodeFrame(bytes))),
      ponged: noop,
      closed: (reason) => this.close(reason),
    });
  }

  send(bytes: Uint8Array): void {
    queueMicrotask(() => this.#unlessPaused(() => this.#onClientFrame(decodeFrame(bytes))));
  }

  ping(): void {
    queueMicrotask(() => this.#unlessPaused(() => this.#client.ponged()));
  }

  terminate(): void {
    this.close("terminated by the client");
  }

  bufferedBytes(): number {
    return 0;
  }

  /** Closes both sides. The engine cancels the calls in flight. */
  close(reason: string): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#cancelTick?.();
    this.#owner.onClosed();
    this.#upstream.terminate();
    queueMicrotask(() => this.#client.closed(reason));
  }

  /** Processes the traffic that was held up while the node was paused. */
  flush(): void {
    const backlog = this.#backlog;
    this.#backlog = [];
    for (const run of backlog) this.#unlessPaused(run);
  }

  /** Sends the frame that announces the node's shutdown. */
  goAway(reason: string): void {
    const message = create(StreamGoAwaySchema, { reason, ...this.#leader() });
    this.#reply({ requestId: 0, kind: FRAME_KIND.goAway }, toBinary(StreamGoAwaySchema, message));
  }

  #unlessPaused(run: () => void): void {
    if (!this.#isOpen) return;
    if (this.#owner.isPaused()) this.#backlog.push(run);
    else run();
  }

  #onClientFrame(frame: Frame): void {
    this.#deps.engine.catchUp();
    const method = methodName(frame.method);
    if (frame.kind === FRAME_KIND.hello) this.#onHello(frame);
    else if (frame.kind === FRAME_KIND.request && method !== undefined)
      this.#onRequest(frame, method);
    else this.#upstream.send(frame.bytes);
  }

  /** Checks the expected cluster id here, because the engine's own id differs from the scripted one. */
  #onHello(frame: Frame): void {
    const { clusterId: expected, ...hello } = fromBinary(StreamHelloSchema, payloadOf(frame));
    const { clusterId } = this.#deps;
    if (expected === undefined || expected === clusterId) {
      const header = { requestId: 0, kind: FRAME_KIND.hello };
      this.#upstream.send(this.#encode(header, toBinary(StreamHelloSchema, hello)));
      return;
    }
    const text = `this node belongs to the cluster ${clusterId}, not to ${expected}`;
    this.#replyWithError({ requestId: 0 }, new KQueueyError("INVALID_ARGUMENT", text));
    queueMicrotask(() => this.close("the handshake was rejected"));
  }

  #onRequest(frame: Frame, method: MethodName): void {
    const { requestId } = frame;
    const verdict = this.#verdictFor(frame, method);
    if (verdict === "ignore") return;
    if (KQueueyError.is(verdict)) {
      this.#replyWithError({ requestId, method: METHOD[method] }, verdict);
      return;
    }
    if (verdict === "lose") {
      this.#losing.add(requestId);
      // A long poll may not respond for a long time, but its connection must break now.
      this.#deps.timers.schedule(0, () => this.close("connection reset"));
    }
    this.#inFlight.add(requestId);
    this.#upstream.send(frame.bytes);
    this.#tickWhileInFlight();
  }

  /** On the host's clock, keeps the engine's time current while calls wait. An idle cluster holds no timer. */
  #tickWhileInFlight(): void {
    if (!this.#deps.isRealTime || this.#cancelTick !== undefined || this.#inFlight.size === 0)
      return;
    this.#cancelTick = this.#deps.timers.schedule(TICK_MS, () => {
      this.#cancelTick = undefined;
      this.#tickWhileInFlight();
      this.#deps.engine.catchUp();
    });
  }

  #verdictFor(frame: Frame, method: MethodName): Verdict {
    const { nodeId } = this.#deps;
    try {
      // Whether completions share a call depends on timing, so a test sees both forms under one name.
      const name = method === "completeBatch" ? "complete" : method;
      const verdict = this.#deps.intercept({ nodeId, method: name, ...namesOf(frame, method) });
      const executes = verdict === "answer" || verdict === "lose";
      const lacksLeader = this.#deps.leaderUrl() === undefined && method !== "clusterStatus";
      if (!executes || !lacksLeader) return verdict;
      return new KQueueyError("UNAVAILABLE", "the cluster has no leader at the moment");
    } catch (error) {
      return KQueueyError.from(error);
    }
  }

  #onEngineFrame(frame: Frame): void {
    const method = methodName(frame.method);
    this.#inFlight.delete(frame.requestId);
    if (this.#losing.has(frame.requestId)) this.close("connection reset");
    else if (frame.kind === FRAME_KIND.welcome) this.#onWelcome(frame);
    else if (frame.kind === FRAME_KIND.response && method !== undefined)
      this.#onResponse(frame, method);
    else this.#deliver(frame.bytes);
  }

  #onWelcome(frame: Frame): void {
    const { clusterId, nodeId } = this.#deps;
    const { leaderUrl: _, ...original } = fromBinary(StreamWelcomeSchema, payloadOf(frame));
    const welcome = { ...original, clusterId, nodeId, ...this.#leader() };
    this.#reply({ requestId: 0, kind: FRAME_KIND.welcome }, toBinary(StreamWelcomeSchema, welcome));
  }

  #onResponse(frame: Frame, method: MethodName): void {
    let payload = payloadOf(frame);
    if (method === "clusterStatus") {
      const status = this.#deps.rewriteStatus(fromBinary(StatusResponseSchema, payload));
      payload = toBinary(StatusResponseSchema, status);
    }
    // A follower names the leader in its responses, as if it had forwarded the call.
    const hint = this.#deps.leaderUrl() === this.#deps.url ? {} : this.#leader();
    const { requestId, kind } = frame;
    this.#reply({ requestId, kind, method: METHOD[method], ...hint }, payload);
  }

  #leader(): { readonly leaderUrl?: string } {
    const leaderUrl = this.#deps.leaderUrl();
    return leaderUrl === undefined ? {} : { leaderUrl };
  }

  #replyWithError(header: Omit<FrameHeader, "kind">, error: KQueueyError): void {
    beginFrame(this.#writer, { ...header, kind: FRAME_KIND.error });
    this.#writer.raw(encodeErrorPayload(error));
    this.#deliver(this.#writer.take());
  }

  #reply(header: FrameHeader, payload: Uint8Array): void {
    this.#deliver(this.#encode(header, payload));
  }

  #encode(header: FrameHeader, payload: Uint8Array): Uint8Array {
    beginFrame(this.#writer, header);
    this.#writer.raw(payload);
    return this.#writer.take();
  }

  #deliver(bytes: Uint8Array): void {
    queueMicrotask(() => {
      if (this.#isOpen) this.#client.received(bytes);
    });
  }
}

function payloadOf(frame: Frame): Uint8Array {
  return frame.bytes.subarray(frame.payloadStart);
}

/** Reads the queue name, the topic name and the request id from a request. */
function namesOf(
  frame: Frame,
  method: MethodName,
): Pick<TestRequest, "queue" | "topic" | "requestId"> {
  if (method === "completeBatch") {
    const { queue, entries } = fromBinary(descriptorOf("completeBatch").input, payloadOf(frame));
    return { queue, requestId: entries[0]?.requestId ?? "" };
  }
  // The client does not route a request for the history by its queue, so the request counts as naming none.
  const request: object =
    method === "getQueueHistory" ? {} : fromBinary(descriptorOf(method).input, payloadOf(frame));
  return {
    queue: "queue" in request ? String(request.queue) : "",
    ...("topic" in request && request.topic !== "" && { topic: String(request.topic) }),
    requestId: "requestId" in request ? String(request.requestId) : "",
  };
}
