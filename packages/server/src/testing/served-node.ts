/**
 * Serves the client APIs of a simulated node in memory, with the periodic work of a real node. It is an entry point of
 * its own, because the published client bundles the testing entry point and does not need these libraries.
 */
import type { QueueMachine } from "@kqueuey/queue";
import type { KeyAdmin } from "../auth/keys/key-admin.ts";
import { createAuthenticator } from "../auth/sigv4/authenticator.ts";
import type { Broker } from "../broker/broker.ts";
import { repeat } from "../host/host-port.ts";
import { type HostedNodeDeps, hostNode } from "./hosted-node.ts";
import { MemoryEdge, type MemoryEdgeDeps } from "./memory-edge.ts";
import { MemoryPort } from "./memory-port.ts";

/** One process of a node. It ends when its host stops running callbacks. */
export interface ServedNode {
  readonly port: MemoryPort;
  readonly keys: KeyAdmin;
  /** The broker without authorization checks. */
  readonly broker: Broker;
  /** Must be called after each entry that the engine applies. */
  applied(machine: QueueMachine): void;
  /** Returns the cluster's identity, if the node knows it. */
  identity(): string | undefined;
  startEdge(deps: MemoryEdgeDeps): MemoryEdge;
}

const ACCESS_TICK_MS = 1_000;

/** Starts to serve. All further work runs in the host's callbacks and in promise callbacks. */
export function serveNode(
  deps: Omit<HostedNodeDeps, "loadAuthenticator"> & Pick<MemoryEdgeDeps, "onCall">,
): ServedNode {
  const node = hostNode({ loadAuthenticator: async (keys) => createAuthenticator(keys), ...deps });
  const { access, backend, settings } = node;
  backend.directory.start();
  repeat(deps.host, ACCESS_TICK_MS, () => access.tick());
  return {
    port: new MemoryPort(backend.api, deps.onCall),
    keys: access.keys,
    broker: backend.internalBroker,
    applied: (machine) => settings.applied(machine),
    identity: backend.api.identity,
    startEdge(edgeDeps) {
      const edge = new MemoryEdge(node, { onCall: deps.onCall, ...edgeDeps });
      edge.start();
      return edge;
    },
  };
}
