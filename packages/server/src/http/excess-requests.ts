/**
 * Decides which HTTP requests a node serves beyond its connection limit. It refuses those that bring new work, so that
 * health checks, operators and the workers that hold leases still get through.
 */
import type { ConnectionLimit } from "./connection-limit.ts";
import type { PlainHandler, PlainResponse, RequestHead, RequestKind } from "./exchange.ts";
import type { NodeResponse } from "./node-types.ts";
import { exactPath, type PlainRoute, type RawRoute } from "./router.ts";

/** `Receive` is not listed, because the renewal thread uses it to return the messages of a blocked worker. */
const NATIVE_WORK = /^\/kqueuey\.v1\.\w+\/(Send|Publish|GetResult)$/;
const SERVED_KINDS: ReadonlySet<RequestKind> = new Set(["lease", "completion", "operator"]);
const GRPC_UNAVAILABLE = "14";

/** Makes a request the last of its excess connection, and returns the route that serves or refuses it. */
export function routeExcess(
  limit: ConnectionLimit,
  route: PlainRoute | RawRoute,
  head: RequestHead,
  response: NodeResponse,
): PlainRoute | RawRoute {
  const { reason: message } = limit;
  const { socket } = response.req;
  if ("stream" in response) response.stream.session?.close();
  else response.setHeader("Connection", "close");
  if (NATIVE_WORK.test(head.path)) {
    return exactPath(head.path, { handle: () => Promise.resolve(nativeRefusal(head, message)) });
  }
  if (route.kind === "raw") {
    // Long polls would displace the workers that hold leases.
    if (!head.path.endsWith("/Receive")) limit.admit(socket);
    return route;
  }
  const { handler } = route;
  const handle: PlainHandler["handle"] = async (request) => {
    const isServed = SERVED_KINDS.has(handler.kindOf?.(head, request.body) ?? "operator");
    if (!isServed && handler.formatRejection !== undefined) {
      return handler.formatRejection(head, { reason: "busy", message });
    }
    limit.admit(socket);
    return handler.handle(request);
  };
  return { ...route, handler: { ...handler, handle } };
}

function nativeRefusal(head: RequestHead, message: string): PlainResponse {
  const type = head.header("content-type");
  if (type?.startsWith("application/grpc") === true) {
    const error = { "grpc-status": GRPC_UNAVAILABLE, "grpc-message": message };
    return { status: 200, headers: { "content-type": type, ...error }, body: "" };
  }
  const body = JSON.stringify({ code: "unavailable", message });
  return { status: 503, headers: { "content-type": "application/json" }, body };
}
