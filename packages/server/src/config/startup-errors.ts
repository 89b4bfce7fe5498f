/** Describes why a node cannot open its storage directory, with the next step for the operator. */
import { describeNewer } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { OpenRefusal } from "@kqueuey/storage";
import type { ServerConfig } from "./spec.ts";

/** Converts the engine's reason for not opening the directory to a CONFIG_INVALID error. */
export function refusalError(refusal: OpenRefusal, config: ServerConfig): KQueueyError {
  const where = `storage directory ${config.storageDirectory}`;
  switch (refusal.kind) {
    case "other-cluster":
      return invalid(
        `${where} belongs to another cluster than "${config.clusterId}": choose another with --storage-directory, or correct --cluster-id`,
      );
    case "other-node":
      return invalid(
        `${where} belongs to node ${refusal.found}, not to node ${refusal.expected}: correct --node-id or --storage-directory`,
      );
    case "other-members": {
      const names = namesOf(refusal.expected);
      const isKnown = refusal.found.every(({ address }) => address !== "");
      const peers = refusal.found.map(({ id, address }) => `${id}@${address}`).join(",");
      const flag = isKnown ? `--peers ${peers}` : `--peers naming ${namesOf(refusal.found)}`;
      return invalid(
        `${where} belongs to a cluster of ${namesOf(refusal.found)}, but this start names ${names}; nothing was changed. Start it with ${flag}, or give a new cluster an empty directory`,
      );
    }
    case "newer-format":
      return invalid(`${where}: ${describeNewer(refusal)}`);
    case "damaged-identity":
      return invalid(
        `${where} has a damaged identity file (${refusal.message}): move the directory away; the node then comes back empty and is admitted again`,
      );
    case "disk":
      return invalid(`${where} cannot be opened: ${refusal.failure.message}`);
  }
}

function namesOf(members: readonly { readonly id: number }[]): string {
  const ids = members.map(({ id }) => id).sort((a, b) => a - b);
  return ids.length === 1 ? `node ${ids[0]} alone` : `nodes ${ids.join(", ")}`;
}

/** Creates a CONFIG_INVALID error. */
export function invalid(message: string): KQueueyError {
  return new KQueueyError("CONFIG_INVALID", message);
}
