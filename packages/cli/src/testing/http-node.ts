/** A stub HTTP server that stands in for a node in tests. */
import { createServer, type RequestListener } from "node:http";

/** A running stub node. */
export interface HttpNode {
  /** The node's client URL. */
  readonly url: string;
  readonly close: () => void;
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
