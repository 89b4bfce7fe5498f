/** The composition root of an edge: the listener and the APIs of the client port, on top of the pipe to the node. */
import type { Socket } from "node:net";
import { STREAM_PATH } from "@kqueuey/contract";
import { ClientApis, GO_AWAY_REASON } from "../../api/client-apis.ts";
import type { StreamEndpoint } from "../../api/rpc/stream/stream-endpoint.ts";
import { loadAuthenticator } from "../../auth/sigv4/load-authenticator.ts";
import { nodeHost } from "../../host/node-host.ts";
import { credentialsOf, guardUpgrade } from "../../http/guard.ts";
import type { AdoptingListener } from "../../http/listener.ts";
import type { NodeRequest } from "../../http/node-types.ts";
import { Origins } from "../../http/origin.ts";
import { machineClocks } from "../call-frames.ts";
import type { Channel } from "../channel.ts";
import type { EdgeCalls, EdgeReport, EdgeSetup, NodeCalls } from "../protocol.ts";
import type { Rpc } from "../rpc.ts";
import { EdgeBackend } from "./edge-backend.ts";

/** Serves the connections that the node passes to this process. */
export class EdgeServer {
  readonly backend: EdgeBackend;
  readonly listener: AdoptingListener;
  readonly #sockets = new Set<Socket>();
  readonly #rpc: Rpc<EdgeCalls, NodeCalls>;
  readonly #stream: StreamEndpoint;
  #streamStopped: Promise<void> | undefined;
  #reportedCpuMicros = 0;

  constructor(setup: EdgeSetup, channel: Channel, rpc: Rpc<EdgeCalls, NodeCalls>) {
    const { config, certificate, count } = setup;
    const origins = new Origins(config.trustedProxies);
    this.#rpc = rpc;
    this.backend = new EdgeBackend(setup, {
      host: nodeHost,
      machine: machineClocks,
      loadAuthenticator,
      channel,
      rpc,
    });
    this.backend.watchNode(() => {
      for (const socket of this.#sockets) socket.destroy();
    });
    const { api, proxy } = this.backend;
    const apis = new ClientApis(api, count);
    this.#stream = apis.stream(undefined);
    const identify = (request: NodeRequest): ReturnType<typeof api.identify> =>
      api.identify(credentialsOf(request, origins));
    const stream = guardUpgrade(STREAM_PATH, identify, (caller, ...upgrade) =>
      this.#stream.upgrade(...upgrade, caller),
    );
    const requests = apis.routes({ identify, adminRoute: proxy.adminRoute }, proxy.routes());
    const routes = { requests, upgrades: [stream] };
    this.listener = apis.listener(routes, {
      certificate,
      connectionLimit: undefined,
      onAcceptError: undefined,
    });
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
    this.backend.beginShutdown();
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
    return {
      calls: this.backend.calls.take(),
      cpuSeconds,
      residentBytes: process.memoryUsage.rss(),
    };
  }
}
