/** Starts nodes whose peer address is not loopback. The tests still reach that port only through loopback. */
import { once } from "node:events";
import { connect } from "node:net";
import { expect } from "vitest";
import type { Cluster } from "./cluster.ts";
import type { Program } from "./node-process.ts";

/** Starts node `id` with its peer port on all interfaces, and with the additional `flags`. */
export function startExposed(cluster: Cluster, id: number, ...flags: readonly string[]): Program {
  const listen = ["--peer-listen", `0.0.0.0:${cluster.node(id).peerPort}`];
  return cluster.start(id, {}, [], [...listen, ...flags]);
}

/** Expects the node to exit with 2, and to name both settings and the way to peer TLS. */
export async function expectMissingPeerAuth(node: Program): Promise<void> {
  expect((await node.ended()).code, node.output).toBe(2);
  expect(node.output).toMatch(/--peer-tls-directory.*--peer-auth off.*without downtime/s);
}

/** Returns whether a process accepts TCP connections on this local port. */
export async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
