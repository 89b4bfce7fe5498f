/**
 * Decides which HTTP requests a node serves beyond its connection limit. It refuses those that bring new work, so that
 * health checks, operators and the workers that hold leases still get through.
 */
import type { PlainResponse, RequestHead } from "./exchange.ts";
import type { PlainRoute, RawRoute } from "./router.ts";

/** `Receive` is not listed, because the renewal thread uses it to return the messages of a blocked worker. */
const NATIVE_WORK = /^\/kqueuey\.v1\.\w+\/(Send|Publish|GetResult)$/;
const SQS_LEASE_ACTION = /\.(ChangeMessageVisibility|DeleteMessage)(Batch)?$/;
const GRPC_UNAVAILABLE = "14";

/** Returns the refusal in the request's own protocol, or undefined if the request is served. */
export function refusalOfExcess(
  head: RequestHead,
  route: PlainRoute | RawRoute | undefined,
  message: string,
): PlainResponse | undefined {
  if (route?.kind === "plain") {
    if (SQS_LEASE_ACTION.test(head.header("x-amz-target") ?? "")) return undefined;
    // Only the AWS APIs format rejections. The other plain routes serve health checks and operators.
    return route.handler.formatRejection?.(head, { reason: "busy", message });
  }
  if (!NATIVE_WORK.test(head.path)) return undefined;
  const type = head.header("content-type");
  if (type?.startsWith("application/grpc") === true) {
    const error = { "grpc-status": GRPC_UNAVAILABLE, "grpc-message": message };
    return { status: 200, headers: { "content-type": type, ...error }, body: "" };
  }
  const body = JSON.stringify({ code: "unavailable", message });
  return { status: 503, headers: { "content-type": "application/json" }, body };
}
