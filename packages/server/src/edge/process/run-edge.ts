/** The main function of an edge process. It connects to the node that started it, and exits when that node is gone. */
import { Socket } from "node:net";
import { must } from "@kqueuey/base";
import { configInvalid } from "../../config/startup-errors.ts";
import { Channel, MESSAGE } from "../channel.ts";
import { type EdgeCalls, type NodeCalls, PIPE_FD } from "../protocol.ts";
import { Rpc } from "../rpc.ts";
import { backendHandlers } from "./edge-backend.ts";
import { EdgeServer } from "./edge-server.ts";

/**
 * A terminal and systemd send these signals to all of a node's processes. The node acts on them, and needs its edges
 * until it has drained their connections.
 */
const IGNORED_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"] as const;

/** Runs this process as an edge. `version` must be the one that the node was started with. */
export function runEdge(version: string = "unknown"): void {
  if (!process.connected) {
    throw configInvalid("an edge process cannot run on its own: use kqueuey serve --edges");
  }
  for (const signal of IGNORED_SIGNALS) process.on(signal, () => undefined);
  let started: EdgeServer | undefined;
  const server = (): EdgeServer => must(started, "the edge has started");
  const channel = new Channel(new Socket({ fd: PIPE_FD, readable: true, writable: true }), {
    schedule: setImmediate,
    onMessage: (kind, payload) => {
      if (started === undefined && kind === MESSAGE.control) rpc.onMessage(payload);
      else server().backend.onMessage(kind, payload);
    },
    onClose: () => process.exit(),
  });
  const rpc: Rpc<EdgeCalls, NodeCalls> = new Rpc<EdgeCalls, NodeCalls>(channel, {
    ...backendHandlers(() => server().backend),
    start: (setup) => {
      if (setup.version !== version) {
        throw configInvalid(
          `the installed program has version ${version}, but the node runs ${setup.version}: restart the node`,
        );
      }
      started = new EdgeServer(setup, channel, rpc);
    },
    renew: (certificate) => server().listener.renew(certificate),
    report: () => server().report(),
    goAway: () => server().goAway(),
    close: async (graceMs) => {
      await server().close(graceMs);
      return server().report();
    },
  });
  process.on("message", (number: unknown, socket: unknown) => {
    if (typeof number !== "number") return;
    if (socket instanceof Socket) server().adopt(number, socket);
    else rpc.notify("socketClosed", number);
  });
}
