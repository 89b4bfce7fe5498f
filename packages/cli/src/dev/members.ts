/** Detects, from their data directories, the nodes that joined or left a `dev` cluster after it was bootstrapped. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { isMarkedRemoved, readJoinedNode } from "@kqueuey/server";
import { commonFlags, type DevPlan, type PlannedNode } from "./plan.ts";

/** Returns the plan with joined nodes added and removed nodes left out. */
export function withMembershipChanges(plan: DevPlan): DevPlan {
  const nodes = [...plan.nodes, ...joinedNodes(plan)];
  return { ...plan, nodes: nodes.filter((node) => !isRemoved(node)) };
}

/** A node that was replaced while it was down learns of its removal only at its next start, and then exits. */
export function isRemoved(node: PlannedNode): boolean {
  return isMarkedRemoved(node.dataDirectory);
}

/** Returns the nodes that have a data directory but are not in the plan, sorted by id. */
export function joinedNodes(plan: DevPlan): readonly PlannedNode[] {
  const names = existsSync(plan.directory) ? readdirSync(plan.directory) : [];
  return names
    .filter((name) => /^node-\d+$/.test(name))
    .flatMap((name) => joinedNode(plan, name))
    .filter(({ id }) => !plan.nodes.some((node) => node.id === id))
    .sort((one, other) => one.id - other.id);
}

function joinedNode(plan: DevPlan, name: string): readonly PlannedNode[] {
  const dataDirectory = join(plan.directory, name);
  const joined = readJoinedNode(dataDirectory);
  if (joined === undefined) return [];
  const { clientListen, nodeId: id, peerListen } = joined;
  const flags = {
    "--client-listen": clientListen,
    "--peer-listen": peerListen,
    "--storage-directory": dataDirectory,
    ...commonFlags(plan),
  };
  const node = {
    id,
    clientPort: portOf(clientListen),
    peerPort: portOf(peerListen),
    clientUrl: `http://${clientListen}`,
    peerAddress: peerListen,
    dataDirectory,
    logFile: `${dataDirectory}.log`,
    args: ["serve", ...Object.entries(flags).flat()],
  };
  return [node];
}

/** Returns the port of a `host:port` address, or of a URL without a path. */
export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}
