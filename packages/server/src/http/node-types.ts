/**
 * Types for Node's request and response that cover both HTTP/1.1 and HTTP/2, as Connect's Node adapter defines them.
 */
import type { connectNodeAdapter } from "@connectrpc/connect-node";

/** A handler of Node's own request and response objects, such as the one that `connectNodeAdapter` returns. */
export type NodeHandler = ReturnType<typeof connectNodeAdapter>;

/** An HTTP/1.1 or HTTP/2 request. */
export type NodeRequest = Parameters<NodeHandler>[0];

/**
 * An HTTP/1.1 or HTTP/2 response. The two declare `write` and `writeHead` differently; this type has the overloads they
 * share.
 */
export type NodeResponse = Parameters<NodeHandler>[1];
