/**
 * The part of an edge that needs no socket: its broker, catalogue cache and authentication, on top of the channel to
 * the node. An edge process and the in-memory edge of the tests both assemble it here.
 */

import type { ByteReader } from "@kqueuey/base";
import { isErrorCode } from "@kqueuey/contract";
import type { ApiBackend } from "../../api/api-backend.ts";
import { openPartitionsOf } from "../../api/rpc/leader-hint.ts";
import type { LoadAuthenticator } from "../../auth/sigv4/load-authenticator.ts";
import { isServerFault } from "../../broker/call-id.ts";
import { nodeCrc32 } from "../../host/crc32.ts";
import { nodeDigests } from "../../host/digests.ts";
import { type Host, repeat } from "../../host/host-port.ts";
import { Origins } from "../../http/origin.ts";
import { type CompletedCall, isSlowCall } from "../../observe/call-log.ts";
import { CallMetrics } from "../../observe/metrics/call-metrics.ts";
import { type Refusal, reportRefusalsTo } from "../../observe/recent-refusals.ts";
import type { MachineClocks } from "../call-frames.ts";
import { type Channel, MESSAGE } from "../channel.ts";
import type { EdgeCalls, EdgeSetup, NodeCalls } from "../protocol.ts";
import { fromPlainError, type Handlers, type Rpc } from "../rpc.ts";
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
/** The node needs only a sample of the refusals, and it may be overloaded. */
const REFUSAL_SAMPLE_EVERY_MS = 10;

/** Dependencies of `EdgeBackend`. */
export interface EdgeBackendDeps {
  readonly host: Host;
  readonly machine: MachineClocks;
  readonly channel: Channel;
  readonly rpc: Rpc<EdgeCalls, NodeCalls>;
  readonly loadAuthenticator: LoadAuthenticator;
}

/** Wires the channel to what an edge's APIs call. */
export class EdgeBackend {
  readonly view: NodeView;
  readonly engine: RemoteEngine;
  readonly proxy: RequestProxy;
  readonly calls: CallMetrics;
  readonly api: ApiBackend;
  readonly #deps: EdgeBackendDeps;
  readonly #watchdog: NodeWatchdog;
  readonly #stopping = new AbortController();
  #nextRefusalSampleMs = Number.NEGATIVE_INFINITY;

  constructor({ config, state }: Pick<EdgeSetup, "config" | "state">, deps: EdgeBackendDeps) {
    const { host, machine, channel, rpc } = deps;
    const { monotonicMs } = host;
    const stopping = this.#stopping.signal;
    const view = new NodeView(state, (name) => rpc.call("lookUp", name));
    const engine = new RemoteEngine({ channel, machine, catalogue: view.catalogue, monotonicMs });
    const proxy = new RequestProxy(rpc, new Origins(config.trustedProxies));
    const authenticator = new EdgeAuthenticator({ proxy, state: () => view.state, ...deps });
    [this.#deps, this.view, this.engine, this.proxy] = [deps, view, engine, proxy];
    this.#watchdog = new NodeWatchdog({ monotonicMs, probe: () => rpc.call("probe", undefined) });
    const logsAll = config.logLevel === "debug";
    const onRefusal = reportRefusalsTo((refusal) => this.#sampleRefusal(refusal));
    this.calls = new CallMetrics(
      monotonicMs,
      {
        shouldLog: (operation, tookMs) => logsAll || isSlowCall(operation, tookMs),
        completed: (call) => this.#logCall(call, logsAll),
      },
      onRefusal,
    );
    const broker = createEdgeBroker({
      ...{ host, engine, view, rpc, authenticator },
      crc32: nodeCrc32,
      snsIdentity: () => ({
        region: config.sqsRegion,
        account: config.sqsAccount,
        baseUrl: config.sqsUrl ?? view.state.clientUrl,
      }),
      isStopping: () => stopping.aborted,
    });
    this.api = {
      ...{ config, host, stopping, onRefusal },
      broker: this.calls.measure(broker),
      access: authenticator,
      digests: nodeDigests,
      node: {
        clientUrl: () => view.state.clientUrl,
        leaderUrl: (queue, key) => view.leaderUrl(queue, key),
        partitionsOf: (queue) => openPartitionsOf(engine, queue),
        featureLevel: () => view.state.featureLevel,
        directory: () => view.state.directory,
        whenResponsive: (run) => this.#watchdog.whenResponsive(run),
      },
      identify: (credentials) => authenticator.identify(credentials),
      identity: () => view.state.identity,
      onFault: (event, fields) => rpc.notify("logFault", { event, fields }),
    };
  }

  /** Handles a message from the node. A malformed one closes the channel. */
  onMessage(kind: number, payload: ByteReader): void {
    this.#watchdog.onMessage();
    if (kind === MESSAGE.control) this.#deps.rpc.onMessage(payload);
    else if (!this.engine.onMessage(kind, payload)) this.#deps.channel.close();
  }

  /**
   * Makes a frozen node look like a crashed one to clients that send no pings, such as the AWS SDKs. The clients of a
   * single node keep waiting, because no other node could serve them. Returns a function that ends the checks.
   */
  watchNode(closeConnections: () => void): () => void {
    return repeat(this.#deps.host, WATCHDOG_INTERVAL_MS, () => {
      const silentMs = this.#watchdog.check();
      const limitMs = this.proxy.isStreaming
        ? NODE_SILENCE_MS_MAX_DURING_BACKUP
        : NODE_SILENCE_MS_MAX;
      if (silentMs >= limitMs && this.view.state.directory.memberUrls.length > 1)
        closeConnections();
    });
  }

  /** Ends streaming responses, and keeps new polls from waiting. */
  beginShutdown(): void {
    this.#stopping.abort();
  }

  #sampleRefusal(refusal: Refusal): void {
    // Workers poll missing queues in step with each other, so a sample would always omit the same ones.
    if (refusal.consumer === undefined) {
      const nowMs = this.#deps.host.monotonicMs();
      if (nowMs < this.#nextRefusalSampleMs) return;
      this.#nextRefusalSampleMs = nowMs + REFUSAL_SAMPLE_EVERY_MS;
    }
    this.#deps.rpc.notify("recordRefusal", refusal);
  }

  /** Passes a call to the node's call log, which applies one rate limit to the lines of all edges. */
  #logCall({ args: [caller, queue], ...call }: CompletedCall, logsAll: boolean): void {
    const { code } = call;
    if (!logsAll && code !== undefined && !(isErrorCode(code) && isServerFault(code))) return;
    const { principal, from, signal } = caller;
    const logged = { principal, from, signal: { callId: signal.callId } };
    const name = typeof queue === "string" ? queue : undefined;
    this.#deps.rpc.notify("logCall", { args: [logged, name], ...call });
  }
}

/** Returns the handlers of the node's calls, except for those that manage the process and its listener. */
export function backendHandlers(
  backend: () => EdgeBackend,
): Omit<Handlers<EdgeCalls>, "start" | "renew" | "report" | "goAway" | "close"> {
  return {
    update: (state) => backend().view.update(state),
    refuse: ({ serial, error }) => backend().engine.onRefused(serial, fromPlainError(error)),
    sourceQueues: (entries) => backend().view.addSourceQueues(entries),
    closeConnection: (number) => backend().proxy.closeConnection(number),
    writeHead: (head) => backend().proxy.writeHead(head),
    write: (part) => backend().proxy.write(part),
  };
}
