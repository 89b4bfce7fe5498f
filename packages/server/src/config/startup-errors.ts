/** Describes why a node cannot open its storage directory, with the next step for the operator. */
import { describeNewer } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { OpenRejection } from "@kqueuey/storage";
import type { ServerConfig } from "./spec.ts";

/** Converts the engine's reason for not opening the directory to a CONFIG_INVALID error. */
export function startupError(rejection: OpenRejection, config: ServerConfig): KQueueyError {
  const where = `storage directory ${config.storageDirectory}`;
  switch (rejection.kind) {
    case "other-cluster":
      return configInvalid(
        `${where} belongs to a cluster other than "${config.clusterId}": choose another with --storage-directory, or correct --cluster-id`,
      );
    case "other-node":
      return configInvalid(
        `${where} belongs to node ${rejection.found}, not to node ${rejection.expected}: correct --node-id or --storage-directory`,
      );
    case "other-members": {
      const names = namesOf(rejection.expected);
      const isKnown = rejection.found.every(({ address }) => address !== "");
      const peers = rejection.found.map(({ id, address }) => `${id}@${address}`).join(",");
      const flag = isKnown ? `--peers ${peers}` : `--peers naming ${namesOf(rejection.found)}`;
      return configInvalid(
        `${where} belongs to a cluster of ${namesOf(rejection.found)}, but the configuration lists ${names}; nothing was changed. Start it with ${flag}, or use an empty directory for a new cluster`,
      );
    }
    case "newer-format":
      return configInvalid(`${where}: ${describeNewer(rejection)}`);
    case "damaged-identity":
      return configInvalid(
        `${where} has a corrupt identity file (${rejection.message}): if other nodes have the data, move the directory away and start the node again; it then starts empty and the cluster readmits it. A single node would stay empty, so export its messages with kqueuey recover DIRECTORY --to FILE, and restore that file into an empty directory`,
      );
    case "disk":
      return configInvalid(`${where} cannot be opened: ${rejection.failure.message}`);
  }
}

function namesOf(members: readonly { readonly id: number }[]): string {
  const ids = members.map(({ id }) => id).sort((a, b) => a - b);
  return ids.length === 1 ? `node ${ids[0]} alone` : `nodes ${ids.join(", ")}`;
}

/** Creates a CONFIG_INVALID error. */
export function configInvalid(message: string): KQueueyError {
  return new KQueueyError("CONFIG_INVALID", message);
}
