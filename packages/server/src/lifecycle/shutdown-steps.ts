/** Binds the steps of a graceful shutdown to a node's engine and ports. */
import type { NodeEngine } from "@kqueuey/replica";
import type { Transport } from "../transport/transport.ts";
import type { ClientPort } from "./client-port.ts";
import type { ShutdownSteps } from "./shutdown.ts";

/** Returns the steps with which `drainNode` stops the node `self`. */
export function shutdownSteps(
  self: number,
  engine: NodeEngine,
  peers: Transport,
  clients: ClientPort,
): ShutdownSteps {
  const others = engine.members.filter(({ id }) => id !== self);
  const reachablePeers = (): number => others.filter(({ id }) => peers.isUp(id)).length;
  return {
    goAway: () => clients.goAway(),
    resign: () => engine.beginStop(),
    endPolls: () => engine.endPolls(),
    endCalls: () => engine.endCalls(),
    hasSuccessor: () =>
      reachablePeers() === 0 || [...engine.replicas()].every(({ isLeader }) => !isLeader),
    hasQuorum: () =>
      (reachablePeers() + 1) * 2 > others.length + 1 ||
      engine.layout?.groups.some(({ id }) => engine.leaderOf(id) !== 0) === true,
    close: (graceMs) => clients.close(graceMs),
  };
}
