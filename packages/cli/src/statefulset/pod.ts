/**
 * The view of a process in one of the Helm chart's pods. It has the settings and files of a node, and administers the
 * cluster with them, so that resizing needs no credentials of its own.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { ClusterAdmin } from "@kqueuey/client";
import { clusterFetch } from "@kqueuey/client/internal";
import { loadConfig, readAccessKeys, type ServerConfig } from "@kqueuey/server";
import { readText } from "../args/input/text-file.ts";
import { adminFor } from "../cluster/admin-command.ts";
import type { ClusterOptions } from "../cluster/cluster-command.ts";
import { caOf } from "../contexts/ca-file.ts";
import { targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";

/** The chart never removes the first three pods, because a smaller cluster tolerates no failure. */
export const NODES_MIN = 3;

/** A pod's settings and its access to the cluster. */
export interface Pod {
  readonly config: ServerConfig;
  readonly admin: Pick<ClusterAdmin, "getPlan" | "inviteMember" | "listMembers" | "removeMember">;
  readonly endpoints: readonly string[];
  /** A directory that outlives a restart of the container, but not the pod. */
  readonly scratchDirectory: string;
  readonly signal: AbortSignal;
  /** Sends one health check to the Service, without an access key. */
  getHealth(signal: AbortSignal): Promise<Response>;
}

/** Loads the node's configuration. KQUEUEY_ACCESS_KEY and `--ca-file` take precedence over the node's own files. */
export function openPod(context: CliContext, options: ClusterOptions): Pod {
  const { config } = loadConfig({ flags: {}, env: context.env, readFile: readText });
  const env = { KQUEUEY_ACCESS_KEY: administratorKey(config), ...context.env };
  const caFile = options.caFile ?? clientAuthority(config);
  const { endpoints } = targetOf(context, options);
  return {
    config,
    // A malformed access key must fail the step that needs it. The chart starts the node after a usage error.
    get admin() {
      return adminFor({ ...context, env }, { ...options, caFile });
    },
    getHealth(signal) {
      const send = clusterFetch(caOf(context, { ...options, caFile }));
      return send(new URL("/healthz", endpoints[0]), { headers: {}, signal });
    },
    endpoints,
    scratchDirectory: context.env["TMPDIR"] ?? "/tmp",
    signal: context.signal,
  };
}

/** Returns the pod's name in an address such as `orders-3.orders-nodes:9325`. */
export function podNameOf(address: string): string {
  return address.replace(/[.:].*/, "");
}

function administratorKey({ accessKeysFile }: ServerConfig): string | undefined {
  if (accessKeysFile === undefined) return undefined;
  for (const [id, { secret, allow = ["all"] }] of readAccessKeys(accessKeysFile)) {
    if (allow.includes("all") || allow.includes("admin")) return `${id}:${secret}`;
  }
  return undefined;
}

/** A certificate from a public CA comes without a `ca.crt`. */
function clientAuthority({ clientTlsDirectory }: ServerConfig): string | undefined {
  const path = clientTlsDirectory && join(clientTlsDirectory, "ca.crt");
  return path !== undefined && existsSync(path) ? path : undefined;
}
