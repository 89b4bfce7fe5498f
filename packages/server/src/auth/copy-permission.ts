/**
 * Decides whether a queue accepts the copies of a topic. The courier asks when it delivers them, because clients set a
 * queue's policy after they have subscribed it.
 */
import type { CopyPermission } from "@kqueuey/replica";
import type { ServerConfig } from "../config/spec.ts";
import { SECURED_SETTING } from "./keys/key-admin.ts";
import { QueuePolicies } from "./policy/queue-policies.ts";

/** Creates the engine's port. A refusal is final, so the port reads only the replica that the courier passes to it. */
export function createCopyPermission(
  config: Pick<ServerConfig, "auth" | "sqsAccount" | "sqsRegion">,
): CopyPermission {
  const policies = new QueuePolicies(config);
  return ({ topic, queue, isTrusted }, metadata) => {
    if (config.auth !== "all" && metadata.setting(SECURED_SETTING) === undefined) return true;
    return policies.of(metadata, queue, "queue")?.acceptsCopies(topic, isTrusted) ?? isTrusted;
  };
}
