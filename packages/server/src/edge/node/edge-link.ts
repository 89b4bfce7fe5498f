/** The node's end of the pipe to one edge. It passes the edge's messages to the servers that handle them. */

import type { MonotonicMs } from "@kqueuey/base";
import type { MachineClocks } from "../call-frames.ts";
import { Channel, MESSAGE, type Pipe } from "../channel.ts";
import type { EdgeCalls, NodeCalls } from "../protocol.ts";
import { type Handlers, Rpc } from "../rpc.ts";
import { CallServer } from "./call-server.ts";
import type { NodeServices } from "./node-services.ts";
import { ProxyServer } from "./proxy-server.ts";

/** Dependencies of `openEdgeLink`. */
export interface EdgeLinkDeps {
  readonly services: NodeServices;
  /** The clock that drives the engine. */
  readonly monotonicMs: () => MonotonicMs;
  /** Sends the node's state to all edges if it has changed, and returns its revision. */
  readonly publishChanges: () => number;
  readonly machine: MachineClocks;
  /** Runs `flush` when the current callback has returned. */
  readonly schedule: (flush: () => void) => void;
}

/**
 * Serves the edge at the other end of `pipe`, and returns the means to call it. When the pipe closes, everything that
 * the edge held is released. A malformed message closes it.
 */
export function openEdgeLink(
  pipe: Pipe,
  { services, monotonicMs, publishChanges, machine, schedule }: EdgeLinkDeps,
  sockets: Pick<Handlers<NodeCalls>, "socketReceived" | "socketClosed">,
): Rpc<NodeCalls, EdgeCalls> {
  const channel = new Channel(pipe, {
    // The engine produces its replies in one callback, so they are complete when that callback returns.
    schedule,
    onMessage: (kind, payload) => {
      if (kind === MESSAGE.control) rpc.onMessage(payload);
      else if (!calls.onMessage(kind, payload)) channel.close();
    },
    onClose: () => {
      for (const part of [calls, proxy, rpc]) part.onClose();
    },
  });
  const proxy: ProxyServer = new ProxyServer({
    services,
    revision: publishChanges,
    rpc: () => rpc,
  });
  const handlers = { ...proxy.handlers(), ...sockets };
  const rpc = new Rpc<NodeCalls, EdgeCalls>(channel, handlers, publishChanges);
  const { host, engine, access } = services;
  const calls = new CallServer({ host, machine, engine, access, channel, rpc, monotonicMs });
  return rpc;
}
