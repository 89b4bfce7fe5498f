/** Implements `ClusterReader` with the calls of the Node.js client. */
import { KQueueyError } from "@kqueuey/contract";
import type { ClusterClient } from "../api/client-types.ts";
import type { CallOptions } from "../api/types.ts";
import type { Admin } from "./admin.ts";
import type { ClusterReader } from "./cluster-reader.ts";
import { adminOf } from "./move-tasks.ts";

/** Returns a reader whose calls all have these options. */
export function adminReader(admin: Admin, options: CallOptions): ClusterReader {
  return {
    countChildren: (request) =>
      admin.exchange("countChildren", request, options, {
        queue: request.queue || request.selection?.store || "",
        newFeature: "calls on the children of a parent",
      }),
    describeQueue: (request) => admin.exchange("describeQueue", request, options),
    describeDeadLetters: (request) =>
      admin.exchange("describeDeadLetters", request, options, {
        queue: request.queue || request.store || request.source || "",
        newFeature: "selections of dead letters",
      }),
    listQueues: (request) => admin.exchange("listQueues", request, options),
    listQueueStats: (request) => admin.exchange("listQueueStats", request, options),
    peekMessages: (request) => admin.exchange("peekMessages", request, options),
    describeTopic: (request) => admin.exchange("describeTopic", request, options),
    listSubscriptions: (request) => admin.exchange("listSubscriptions", request, options),
    codeOf: (error) => (KQueueyError.is(error) ? error.code : undefined),
  };
}

/** Returns the reader of a client that `createClient` has returned. */
export function readerOf(client: ClusterClient, signal: AbortSignal): ClusterReader {
  return adminReader(adminOf(client), { signal });
}
