/**
 * Runs one Erlang port mapper (epmd) for each RabbitMQ node. An Erlang node asks its port mapper for the ports of its
 * peers, so separate mappers can direct each link through its own relay. The machine's mapper is not used.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import type { Links } from "../../../test/system/lab/links.ts";
import { startServer, stopServer, waitForListener } from "./system.ts";

/** The name and ports of an Erlang node on loopback. */
export interface ErlangNode {
  readonly id: number;
  /** The node name, in the form `name@host`. */
  readonly name: string;
  /** The port on which the node accepts its peers. */
  readonly distPort: number;
  readonly mapperPort: number;
}

/** Constants of the port mapper's registration request. */
const ALIVE2_REQ = 120;
const NORMAL_NODE = 77;
const TCP_IPV4 = 0;
const VERSIONS = { highest: 6, lowest: 5 };

/** Starts the port mappers and registers each node's peers with them. Returns the function that stops them. */
export async function startPortMappers(
  nodes: readonly ErlangNode[],
  folder: string,
  links: Links | undefined,
): Promise<() => Promise<void>> {
  const mappers: ChildProcess[] = [];
  for (const { id: from, mapperPort: port } of nodes) {
    const log = join(folder, `epmd-${from}.log`);
    const child = startServer("epmd", ["-address", "127.0.0.1", "-port", String(port)], { log });
    mappers.push(child);
    await waitForListener("epmd", { child, port, log });
    for (const { id: to, name, distPort } of nodes.filter(({ id }) => id !== from)) {
      const relayPort = links?.peerAddress({ from, to }, distPort).split(":")[1];
      await register(port, name, Number(relayPort ?? distPort));
    }
  }
  return async () => {
    await Promise.all(mappers.map((mapper) => stopServer(mapper, "SIGKILL")));
  };
}

/** Registers a node's port. A registration lasts as long as its connection, which stays open until the mapper exits. */
async function register(mapperPort: number, nodeName: string, port: number): Promise<void> {
  const uint16 = (value: number): number[] => [value >> 8, value & 0xff];
  const name = Buffer.from(nodeName.slice(0, nodeName.indexOf("@")));
  const request = [
    [ALIVE2_REQ, ...uint16(port), NORMAL_NODE, TCP_IPV4],
    [...uint16(VERSIONS.highest), ...uint16(VERSIONS.lowest)],
    [...uint16(name.length), ...name, ...uint16(0)],
  ].flat();
  const socket = connect({ host: "127.0.0.1", port: mapperPort });
  socket.on("error", () => socket.destroy());
  socket.write(Uint8Array.from([...uint16(request.length), ...request]));
  await once(socket, "data");
}
