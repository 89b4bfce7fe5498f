/** The rules and HTTP headers which ensure that a request reaches the intended cluster over the intended transport. */

/**
 * In a request, the identity of the intended cluster. A node of another cluster responds with 421. In the response of
 * `/healthz`, the identity of the node's cluster, which a client checks before it sends its access key there.
 */
export const CLUSTER_HEADER = "x-kqueuey-cluster";

/** The value of `CLUSTER_HEADER` in the response of a node that knows no identity. */
export const NO_IDENTITY = "none";

/** The response header of the administration endpoints that names the node which produced the response. */
export const NODE_HEADER = "x-kqueuey-node";

/**
 * Whether following an advertised address would leave TLS although the user's endpoints ask for it. A proxy that
 * terminates TLS is the usual reason: the nodes behind it advertise `http://` addresses.
 */
export function isDowngrade(endpoints: readonly string[], advertised: string): boolean {
  return !usesTls(advertised) && endpoints.some(usesTls);
}

function usesTls(url: string): boolean {
  return /^\s*(https|wss):/i.test(url);
}
