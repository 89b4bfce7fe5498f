/**
 * Decides how many edges a node starts. `auto` is the default, so it starts edges only where they cannot take cores or
 * memory that the engine or another node needs.
 */
import { isLoopback } from "../../config/parse.ts";
import type { ServerConfig } from "../../config/spec.ts";
import { configInvalid } from "../../config/startup-errors.ts";
import { usableCores } from "../../host/control-group.ts";
import { memoryLimits } from "../../host/memory.ts";
import { EDGE_BYTES, memoryBudgetOf } from "../../observe/metrics/memory-budget.ts";

/** The edges of a node that has any. */
export interface EdgePlan {
  readonly count: number;
  /** The script that an edge process runs. */
  readonly program: string;
  /** The node stops its edges if its own resident memory exceeds this. There is no such limit by default. */
  readonly nodeBytesMax?: number;
}

/** What the machine or the container offers this process. */
export interface Resources {
  readonly cores: number;
  readonly memoryBytes: number;
}

const CORES_PER_EDGE = 2;
/** A single edge would be about as busy as the engine is without it. */
const AUTO_MIN = 2;
/** This many edges can saturate the engine. */
const AUTO_MAX = 4;

/** Returns undefined if the node has no edges. Throws CONFIG_INVALID if it must have some but cannot start them. */
export function planEdges(
  config: ServerConfig,
  program: string | undefined,
  resources: () => Resources = hostResources,
): EdgePlan | undefined {
  const { edges = "auto" } = config;
  if (program === undefined) {
    if (edges === "auto" || edges === 0) return undefined;
    throw configInvalid(
      `edges is ${edges}, but this program cannot start edge processes: set edges to 0, or pass edgeProgram to startServer`,
    );
  }
  if (edges !== "auto") return edges === 0 ? undefined : { count: edges, program };
  const { cores, memoryBytes } = resources();
  const count = autoEdges(config, { cores, memoryBytes });
  // Stored messages need memory too, and the limit may have been chosen for them before there were edges.
  return count === 0
    ? undefined
    : { count, program, nodeBytesMax: memoryBytes - count * EDGE_BYTES };
}

function hostResources(): Resources {
  return { cores: usableCores(), memoryBytes: memoryLimits().processBytes };
}

/** Returns the number of edges that `auto` stands for. */
export function autoEdges(config: ServerConfig, { cores, memoryBytes }: Resources): number {
  // A node on a loopback address is usually one of several programs on a developer's machine.
  if (isLoopback(config.clientListen.host) || sharesMachine(config)) return 0;
  const count = Math.min(
    AUTO_MAX,
    Math.floor(cores / CORES_PER_EDGE),
    Math.floor((memoryBytes - memoryBudgetOf(config)) / EDGE_BYTES),
  );
  return count < AUTO_MIN ? 0 : count;
}

function sharesMachine({ nodeId, peers }: ServerConfig): boolean {
  const own = peers.find(({ id }) => id === nodeId)?.peerAddress.host;
  return peers.some(
    ({ id, peerAddress: { host } }) => id !== nodeId && (host === own || isLoopback(host)),
  );
}
