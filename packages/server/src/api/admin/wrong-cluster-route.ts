/**
 * Rejects HTTP requests that are meant for another cluster. An advertised address can lead to another cluster, for
 * example when the caller resolves it in another Kubernetes namespace. Requests that name no cluster are not affected.
 */
import { CLUSTER_HEADER } from "@kqueuey/contract";
import type { RawRoute } from "../../http/router.ts";

const BODY = JSON.stringify({
  code: "UNAVAILABLE",
  message: "this node belongs to another cluster, or has only just started",
});

/** Creates the route, which must precede all others. `identity` returns this cluster's identity. */
export function wrongClusterRoute(identity: () => string | undefined): RawRoute {
  return {
    kind: "raw",
    matches(head) {
      const intended = head.header(CLUSTER_HEADER);
      return intended !== undefined && intended !== identity();
    },
    handle(request, response) {
      request.resume();
      response.writeHead(421, { "content-type": "application/json" });
      response.end(BODY);
    },
  };
}
