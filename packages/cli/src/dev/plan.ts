/** Computes the nodes that `kqueuey dev` starts, with their addresses, directories and flags. Performs no I/O. */
import { checkSharedHost, loadConfig, type ServerConfig } from "@kqueuey/server";

/** The options of `kqueuey dev` that determine the plan. */
export interface DevOptions {
  readonly nodes: number;
  readonly clientPortBase: number;
  readonly peerPortBase: number;
  /** The data directory as the user typed it, for messages. */
  readonly dataDir: string;
  readonly logLevel: string;
  /** The number of edge processes of each node. */
  readonly edges?: number | undefined;
  /** The absolute path of the file of declared queues. */
  readonly declare?: string | undefined;
}

/** The options that also apply to nodes that join later. */
type CommonOptions = Pick<DevOptions, "logLevel" | "edges">;

/** One node to start. */
export interface PlannedNode {
  readonly id: number;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly clientUrl: string;
  readonly peerAddress: string;
  readonly dataDirectory: string;
  readonly logFile: string;
  /** The `kqueuey` arguments that start the node. */
  readonly args: readonly string[];
}

/** The cluster to start. */
export interface DevPlan extends CommonOptions {
  readonly clusterId: string;
  /** The absolute path of the data directory. */
  readonly directory: string;
  readonly nodes: readonly PlannedNode[];
}

/** The cluster id of every `dev` cluster. */
export const DEV_CLUSTER_ID = "dev";
/** The address on which all `dev` nodes listen. */
export const DEV_HOST = "127.0.0.1";
/** The distance between two nodes' ports, chosen to be easy to read: 9324, 9334, 9344. */
export const PORT_STEP = 10;
/** A developer who kills a node wants to see its replicas move, and would not wait ten minutes for that. */
const DEAD_AFTER = "20s";
/** Every node preallocates its WAL segments, and all nodes share one disk, so they use the smallest size. */
const WAL_SEGMENT_BYTES = "16MiB";

/**
 * Plans the nodes that `options` ask for, below the absolute path `directory`.
 * @throws KQueueyError CONFIG_INVALID if ports or directories clash.
 */
export function planDev(options: DevOptions, directory: string): DevPlan {
  const ids = Array.from({ length: options.nodes }, (_, index) => index + 1);
  const port = (base: number, id: number): number => base + (id - 1) * PORT_STEP;
  const peers = ids
    .map((id) => {
      const peer = `${DEV_HOST}:${port(options.peerPortBase, id)}`;
      return `${id}@${peer}=http://${DEV_HOST}:${port(options.clientPortBase, id)}`;
    })
    .join(",");
  const nodes = ids.map((id): PlannedNode => {
    const clientPort = port(options.clientPortBase, id);
    const peerPort = port(options.peerPortBase, id);
    const dataDirectory = `${directory}/node-${id}`;
    const peerAddress = `${DEV_HOST}:${peerPort}`;
    const flags = {
      "--cluster-id": DEV_CLUSTER_ID,
      "--node-id": String(id),
      "--client-listen": `${DEV_HOST}:${clientPort}`,
      "--peer-listen": peerAddress,
      "--peers": peers,
      "--storage-directory": dataDirectory,
      ...commonFlags(options),
      ...(options.declare === undefined ? {} : { "--declare": options.declare }),
    };
    return {
      id,
      clientPort,
      peerPort,
      clientUrl: `http://${DEV_HOST}:${clientPort}`,
      peerAddress,
      dataDirectory,
      logFile: `${directory}/node-${id}.log`,
      args: ["serve", ...Object.entries(flags).flat()],
    };
  });
  checkSharedHost(nodes.map((node) => configOf(node.args)));
  const { logLevel, edges } = options;
  return { clusterId: DEV_CLUSTER_ID, directory, logLevel, edges, nodes };
}

/** Returns the flags that all nodes share, including those that joined later. */
export function commonFlags({ logLevel, edges }: CommonOptions): Readonly<Record<string, string>> {
  return {
    "--wal-segment-bytes": WAL_SEGMENT_BYTES,
    "--dead-after-ms": DEAD_AFTER,
    "--log-level": logLevel,
    ...(edges === undefined ? {} : { "--edges": String(edges) }),
  };
}

/** Returns the configuration that a node would load from these arguments. */
function configOf(args: readonly string[]): ServerConfig {
  const flags: Record<string, string> = {};
  for (let at = 1; at < args.length; at += 2) {
    const name = (args[at] ?? "")
      .slice(2)
      .replace(/-[a-z]/g, (dash) => dash.slice(1).toUpperCase());
    flags[name] = args[at + 1] ?? "";
  }
  return loadConfig({ flags, env: {}, readFile: () => "" }).config;
}
