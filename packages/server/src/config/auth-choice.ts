/**
 * Keeps a node from serving its network without access keys by accident. A node whose client address is not loopback
 * needs an explicit `auth`, unless its cluster is secured.
 *
 * A new data directory is refused at once. Any other may lack the latest entries of the Raft log, so its node decides
 * when it has caught up with its cluster, and serves no queue until then.
 */
import type { KQueueyError } from "@kqueuey/contract";
import { formatAddress, isLoopback } from "./parse.ts";
import type { ServerConfig } from "./spec.ts";
import { configInvalid } from "./startup-errors.ts";

/** Returns the error with which the node must exit unless its cluster is secured, or undefined if it may always run. */
export function missingAuthError({
  auth,
  clientListen,
}: Pick<ServerConfig, "auth" | "clientListen">): KQueueyError | undefined {
  if (auth !== undefined || isLoopback(clientListen.host)) return undefined;
  return configInvalid(
    `auth is required when clientListen is ${formatAddress(clientListen)}, because other machines can reach that address. Choose one:\n` +
      "  --auth all --access-keys-file FILE  requires access keys (KQUEUEY_AUTH=all, KQUEUEY_ACCESS_KEYS_FILE=FILE)\n" +
      "  --auth off                          lets anyone who can reach the node read and delete every queue (KQUEUEY_AUTH=off)",
  );
}
