/** The composition root of an edge: the listener and the APIs of the client port, on top of the pipe to the node. */
import type { Socket } from "node:net";
import { isErrorCode, STREAM_PATH } from "@kqueuey/contract";
import { ClientApis, GO_AWAY_REASON } from "../../api/client-apis.ts";
import { openPartitionsOf } from "../../api/rpc/leader-hint.ts";
import type { StreamEndpoint } from "../../api/rpc/stream/stream-endpoint.ts";
import { isServerFault } from "../../broker/call-id.ts";
import { nodeClock } from "../../host/clock.ts";
import { nodeCrc32 } from "../../host/crc32.ts";
import { nodeDigests } from "../../host/digests.ts";
import { credentialsOf, errorResponse } from "../../http/guard.ts";
import type { AdoptingListener } from "../../http/listener.ts";
import type { NodeRequest } from "../../http/node-types.ts";
import { Origins } from "../../http/origin.ts";
import { rejectUpgrade } from "../../http/respond.ts";
import type { UpgradeRoute } from "../../http/router.ts";
import { type CompletedCall, isSlowCall } from "../../observe/call-log.ts";
import { CallMetrics } from "../../observe/metrics/call-metrics.ts";
import type { Channel } from "../channel.ts";
import type { EdgeCalls, EdgeReport, EdgeSetup, NodeCalls } from "../protocol.ts";
import type { Rpc } from "../rpc.ts";
import { EdgeAuthenticator } from "./edge-authenticator.ts";
import { createEdgeBroker } from "./edge-broker.ts";
import { NodeView } from "./node-view.ts";
import { NodeWatchdog, WATCHDOG_INTERVAL_MS } from "./node-watchdog.ts";
import { RemoteEngine } from "./remote-engine.ts";
import { RequestProxy } from "./request-proxy.ts";

/** The edge closes its connections when its node has been silent for this long. */
const NODE_SILENCE_MS_MAX = 3_000;
/** The limit while a backup is being downloaded, which would have to start again. */
const NODE_SILENCE_MS_MAX_DURING_BACKUP = 30_000;

/** Serves the connections that the node passes to this process. */
export class EdgeServer {
  readonly view: NodeView;
  readonly engine: RemoteEngine;
  readonly proxy: RequestProxy;
  readonly listener: AdoptingListener;
  readonly watchdog: NodeWatchdog;
  readonly #sockets = new Set<Socket>();
  readonly #rpc: Rpc<EdgeCalls, NodeCalls>;
  readonly #calls: CallMetrics;
  readonly #stream: StreamEndpoint;
  readonly #stopping = new AbortController();
  #streamStopped: Promise<void> | undefined;
  #reportedCpuMicros = 0;

  constructor(setup: EdgeSetup, channel: Channel, rpc: Rpc<EdgeCalls, NodeCalls>) {
    const { config, certificate, count } = setup;
    const monotonicMs = nodeClock.monotonicMs.bind(nodeClock);
    const origins = new Origins(config.trustedProxies);
    const view = new NodeView(setup.state, (name) => rpc.call("lookUp", name));
    const engine = new RemoteEngine({ channel, catalogue: view.catalogue, monotonicMs });
    const proxy = new RequestProxy(rpc, origins);
    const authenticator = new EdgeAuthenticator({ rpc, proxy, state: () => view.state });
    [this.#rpc, this.view, this.engine, this.proxy] = [rpc, view, engine, proxy];
    this.watchdog = new NodeWatchdog({ monotonicMs, probe: () => rpc.call("probe", undefined) });
    setInterval(() => this.#checkNode(), WATCHDOG_INTERVAL_MS).unref();
    const logsAll = config.logLevel === "debug";
    this.#calls = new CallMetrics(monotonicMs, {
      shouldLog: (operation, tookMs) => logsAll || isSlowCall(operation, tookMs),
      completed: (call) => this.#logCall(call, logsAll),
    });
    const broker = createEdgeBroker({
      ...{ engine, view, rpc, authenticator, monotonicMs },
      crc32: nodeCrc32,
      snsIdentity: () => ({
        region: config.sqsRegion,
        account: config.sqsAccount,
        baseUrl: config.sqsUrl ?? view.state.clientUrl,
      }),
      wallMs: () => nodeClock.nowMs(),
      isStopping: () => this.#stopping.signal.aborted,
    });
    const apis = new ClientApis(config, {
      broker: this.#calls.measure(broker),
      access: authenticator,
      digests: nodeDigests,
      processes: count,
      onFault: (event, fields) => rpc.notify("logFault", { event, fields }),
    });
    this.#stream = apis.stream({
      clientUrl: () => view.state.clientUrl,
      leaderUrl: (queue, key) => view.leaderUrl(queue, key),
      partitionsOf: (queue) => openPartitionsOf(engine, queue),
      featureLevel: () => view.state.featureLevel,
      directory: () => view.state.directory,
      whenResponsive: (run) => this.watchdog.whenResponsive(run),
    });
    const identify = (request: NodeRequest): ReturnType<EdgeAuthenticator["identify"]> =>
      authenticator.identify(credentialsOf(request, origins));
    const upgrade: UpgradeRoute["handle"] = (request, socket, head) =>
      void Promise.resolve(identify(request)).then(
        (caller) => this.#stream.upgrade(request, socket, head, caller),
        (error: unknown) => rejectUpgrade(socket, errorResponse(error)),
      );
    const requests = apis.routes(
      {
        identify,
        identity: () => view.state.identity,
        adminRoute: proxy.adminRoute,
        stopping: this.#stopping.signal,
      },
      proxy.routes(),
    );
    const routes = { requests, upgrades: [{ path: STREAM_PATH, handle: upgrade }] };
    this.listener = apis.listener(routes, { certificate, connectionsMax: config.connectionsMax });
  }

  /** Serves a connection. `number` is the node's number for it. */
  adopt(number: number, socket: Socket): void {
    this.#rpc.notify("socketReceived", number);
    this.#sockets.add(socket);
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#rpc.notify("socketClosed", number);
    });
    if (this.#streamStopped === undefined) this.listener.adopt(socket);
    else socket.destroy();
  }

  /** Tells stream clients to reconnect to another node. */
  goAway(): void {
    this.#stopping.abort();
    this.#stream.goAway(GO_AWAY_REASON);
  }

  /** Drains the connections, and aborts unfinished requests after `graceMs`. */
  async close(graceMs: number): Promise<void> {
    this.#streamStopped ??= this.#stream.stop(graceMs);
    await Promise.all([this.listener.stop(graceMs), this.#streamStopped]);
  }

  /** Returns what has happened since the last report. */
  report(): EdgeReport {
    const { user, system } = process.cpuUsage();
    const cpuSeconds = (user + system - this.#reportedCpuMicros) / 1e6;
    this.#reportedCpuMicros = user + system;
    return { calls: this.#calls.take(), cpuSeconds, residentBytes: process.memoryUsage.rss() };
  }

  /**
   * Makes a frozen node look like a crashed one to clients that send no pings, such as the AWS SDKs. The clients of a
   * single node keep waiting, because no other node could serve them.
   */
  #checkNode(): void {
    const silentMs = this.watchdog.check();
    const limitMs = this.proxy.isStreaming
      ? NODE_SILENCE_MS_MAX_DURING_BACKUP
      : NODE_SILENCE_MS_MAX;
    if (silentMs < limitMs || this.view.state.directory.memberUrls.length <= 1) return;
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Passes a call to the node's call log, which applies one rate limit to the lines of all edges. */
  #logCall({ args: [caller, queue], ...call }: CompletedCall, logsAll: boolean): void {
    const { code } = call;
    if (!logsAll && code !== undefined && !(isErrorCode(code) && isServerFault(code))) return;
    const { principal, from, signal } = caller;
    const logged = { principal, from, signal: { callId: signal.callId } };
    const name = typeof queue === "string" ? queue : undefined;
    this.#rpc.notify("logCall", { args: [logged, name], ...call });
  }
}
