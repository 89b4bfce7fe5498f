/** Routes requests to handlers. Routes are tried in order, and the first match wins. */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import type { PlainHandler, RequestHead } from "./exchange.ts";
import type { NodeHandler } from "./node-types.ts";

/** What every route for requests has. */
interface RequestRoute {
  readonly matches: (head: RequestHead) => boolean;
  /**
   * What a GET request does, if it does not simply read data: "static" serves files to which any page may link, and
   * "acts" changes state or starts expensive work.
   */
  readonly onGet?: "static" | "acts";
}

/** A route whose handler works on plain values. The listener reads the bounded body and writes the response. */
export interface PlainRoute extends RequestRoute {
  readonly kind: "plain";
  readonly handler: PlainHandler;
}

/** A route whose handler works on Node's own request and response, and must bound what it reads itself. */
export interface RawRoute extends RequestRoute {
  readonly kind: "raw";
  readonly handle: NodeHandler;
}

/** Takes over the socket of an HTTP/1.1 upgrade (a WebSocket) whose path is exactly `path`. */
export interface UpgradeRoute {
  readonly path: string;
  readonly handle: (request: IncomingMessage, socket: Duplex, head: Buffer) => void;
}

/** All routes of a listener. */
export interface Routes {
  /** Tried in this order. */
  readonly requests: readonly (PlainRoute | RawRoute)[];
  readonly upgrades: readonly UpgradeRoute[];
}

/** A plain route for exactly `path`. */
export function exactPath(path: string, handler: PlainHandler): PlainRoute {
  return { kind: "plain", matches: (head) => head.path === path, handler };
}

/** A raw route for all paths that start with `prefix`, such as "/kqueuey.v1.". */
export function pathPrefix(prefix: string, handle: NodeHandler): RawRoute {
  return { kind: "raw", matches: (head) => head.path.startsWith(prefix), handle };
}

/** The first route that matches, or undefined. */
export function findRoute(routes: Routes, head: RequestHead): PlainRoute | RawRoute | undefined {
  for (const route of routes.requests) if (route.matches(head)) return route;
  return undefined;
}
