/**
 * The permission that each HTTP path requires, and the actions that a policy can grant. The table of paths is
 * exhaustive, so a new path does not compile until it has a row here. Broker calls are in `broker/operations.ts`.
 */
import { METADATA_ACTIONS, TOPIC_METADATA_ACTIONS } from "../broker/operations.ts";
import type { Action } from "../config/rights-syntax.ts";

/** The actions that a queue policy can allow, as in AWS. All others require the right `manage`. */
export const GRANTABLE: readonly string[] = [
  "SendMessage",
  "ReceiveMessage",
  "DeleteMessage",
  "ChangeMessageVisibility",
  "PurgeQueue",
  "StartMessageMoveTask",
  "CancelMessageMoveTask",
  ...METADATA_ACTIONS,
];

/** The actions that a topic policy can allow. All others require the right `manage-topics`. */
export const TOPIC_GRANTABLE: readonly string[] = [
  "Publish",
  "Subscribe",
  ...TOPIC_METADATA_ACTIONS,
];

/** The HTTP paths that a node serves besides its APIs. */
export type GuardedPath =
  | "/healthz"
  | "/readyz"
  | "/clusterz"
  | "/findings"
  | "/metrics"
  | "/lostz"
  | "/backup"
  | "/members"
  | "/join"
  /** Stands for all paths with this prefix. */
  | "/access/";

/**
 * The permission that each path requires. `nothing` is for orchestrators and load balancers, which probe without a key.
 */
export const PATH_PERMISSIONS: Readonly<Record<GuardedPath, Action | "key" | "nothing">> = {
  "/healthz": "nothing",
  "/readyz": "nothing",
  "/clusterz": "key",
  "/findings": "key",
  "/metrics": "metrics",
  "/lostz": "admin",
  "/backup": "backup",
  "/members": "admin",
  /** A joining node presents a join token and has no access key yet. */
  "/join": "nothing",
  "/access/": "admin",
};
