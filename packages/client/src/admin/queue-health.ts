/** Gives the command line the cluster's verdict on the health of its queues. */
import type { RpcRequestInit, RpcResponse } from "@kqueuey/contract";
import type { ClusterClient } from "../api/client-types.ts";
import type { CallOptions } from "../api/types.ts";
import { adminOf } from "./move-tasks.ts";

/** Calls `GetQueueHealth`. A node of release 2.0.0 refuses it with UNSUPPORTED. */
export function getQueueHealth(
  client: ClusterClient,
  request: RpcRequestInit<"getQueueHealth">,
  options: CallOptions,
): Promise<RpcResponse<"getQueueHealth">> {
  return adminOf(client).exchange("getQueueHealth", request, options);
}
