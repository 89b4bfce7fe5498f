/** A stub HTTP server that stands in for a node in tests. */
import { createServer, type RequestListener } from "node:http";
import type { Finding, NodeFindings } from "@kqueuey/contract";

/** A running stub node. */
export interface HttpNode {
  /** The node's client URL. */
  readonly url: string;
  readonly close: () => void;
}

/**
 * Starts a stub of node 1, which leads a cluster of `size` nodes that all advertise its address. It responds to status
 * requests itself, and passes all others to `handler`.
 */
export async function startAdminNode(
  handler: RequestListener,
  size = 1,
  level = 9,
): Promise<HttpNode> {
  const node: HttpNode = await startHttpNode((request, response) => {
    if (request.url?.endsWith("/Status") !== true) return handler(request, response);
    const each = { clientUrl: node.url, healthy: true, version: "0.3.0" };
    const nodes = Array.from({ length: size }, (_, at) => ({ id: at + 1, ...each }));
    return response.end(JSON.stringify({ clusterId: "dev", leader: 1, nodes, level }));
  });
  return node;
}

/** A check that node 1 has passed for an hour. */
export const PASSED: Finding = {
  kind: "disk.low",
  severity: "ok",
  subject: "node 1",
  what: "has room",
  evidenceMs: 3_600_000,
};

/** Returns a handler that responds to every request with these findings, by default those of a healthy node. */
export function judgedAs(report: Partial<NodeFindings> = {}): RequestListener {
  return (_, response) =>
    void response.end(JSON.stringify({ findings: [PASSED], diagnoses: [], ...report }));
}

/** Starts a server on a free local port that passes every request to `handler`. */
export async function startHttpNode(handler: RequestListener): Promise<HttpNode> {
  const server = createServer(handler);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("the node has no port");
  return {
    url: `http://127.0.0.1:${address.port}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}
