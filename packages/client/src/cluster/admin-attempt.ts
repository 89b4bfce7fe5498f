/**
 * One attempt of a call to `AdminService`. This file alone knows that releases before 0.3.0 lack the service. It then
 * uses the method's HTTP route, and sends it to the responsible node itself if the endpoint cannot forward it.
 */
import { fromJsonString, toJsonString } from "@bufbuild/protobuf";
import {
  type AdminMethod,
  type AdminRequest,
  type AdminResponse,
  AdminService,
  adminRouteOf,
  errorMessage,
  hasReason,
  KQueueyError,
  readAdminRoute,
} from "@kqueuey/contract";
import { type ClusterHttp, type Contact, isOlderRelease, rpcError } from "./cluster-http.ts";

type Methods = typeof AdminService.method;

const NOT_FOUND_STATUS = 404;

/** A call and the signal that ends it. */
export interface AdminCall<M extends AdminMethod> {
  readonly name: M;
  readonly request: AdminRequest<M>;
  readonly signal: AbortSignal;
}

/** Makes one attempt through `contact`. It rejects with UNAVAILABLE only if the call had no effect. */
export async function attemptCall<M extends AdminMethod>(
  http: ClusterHttp,
  { address, status }: Contact,
  call: AdminCall<M>,
): Promise<AdminResponse<M>> {
  const { servedBy } = adminRouteOf(call.name, call.request);
  const responsible = servedBy === "leader" ? status.leader : servedBy;
  const node = status.nodes.find(({ id }) => id === responsible);
  let canForward = node === undefined || !isOlderRelease(node);
  try {
    const response = await callService(http, address, call);
    if (response !== undefined) return response;
    canForward = false;
    // An older endpoint rejects what only the leader may serve, except for a discard, which it applies to itself.
    if (call.name !== "discardLostMessages") return await callRoute(http, address, call);
  } catch (error) {
    const isUnserved = KQueueyError.is(error) && error.code === "UNAVAILABLE";
    if (canForward || node === undefined || !isUnserved || isFailedTransfer(error)) throw error;
  }
  if (node === undefined) throw new KQueueyError("UNAVAILABLE", "the cluster has no leader");
  return callRoute(http, await http.verifiedAddress(node, call.signal), call);
}

/**
 * Whether the leader tried to transfer leadership and the other node did not take over. This is not retried, because
 * each attempt pauses writes.
 */
export function isFailedTransfer(error: KQueueyError): boolean {
  return hasReason(error, "transfer-failed");
}

/** Returns undefined if the node does not have the service. */
async function callService<M extends AdminMethod>(
  http: ClusterHttp,
  address: string,
  { name, request, signal }: AdminCall<M>,
): Promise<AdminResponse<M> | undefined> {
  const method = AdminService.method[name];
  const input: Methods[M]["input"] = method.input;
  const output: Methods[M]["output"] = method.output;
  const path = `/${AdminService.typeName}/${method.name}`;
  const body = toJsonString(input, request);
  const { status, text } = await http.send(address, { method: "POST", path, body, signal });
  if (status === NOT_FOUND_STATUS) return undefined;
  if (status !== 200) throw rpcError(status, text);
  try {
    return fromJsonString(output, text, { ignoreUnknownFields: true });
  } catch (error) {
    const why = `${address} returned an invalid response: ${errorMessage(error)}`;
    throw new KQueueyError("OUTCOME_UNKNOWN", why);
  }
}

async function callRoute<M extends AdminMethod>(
  http: ClusterHttp,
  address: string,
  { name, request, signal }: AdminCall<M>,
): Promise<AdminResponse<M>> {
  const { method, path, query, body } = adminRouteOf(name, request);
  const target = query === undefined ? path : `${path}?${query}`;
  const { status, text } = await http.send(address, { method, path: target, body, signal });
  if (status !== NOT_FOUND_STATUS) return readAdminRoute(name, status, text);
  const why = "the node is older than this client: upgrade all nodes first";
  throw new KQueueyError("UNSUPPORTED", `${address} does not support ${path}: ${why}`);
}
