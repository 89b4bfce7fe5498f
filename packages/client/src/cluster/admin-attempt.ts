/** One attempt of a call to `AdminService`. The endpoint forwards the call to the node that must serve it. */
import { fromJsonString, toJsonString } from "@bufbuild/protobuf";
import {
  type AdminMethod,
  type AdminRequest,
  type AdminResponse,
  AdminService,
  errorMessage,
  hasReason,
  KQueueyError,
} from "@kqueuey/contract";
import { type ClusterHttp, type Contact, rpcError } from "./cluster-http.ts";

type Methods = typeof AdminService.method;

/** A call and the signal that ends it. */
export interface AdminCall<M extends AdminMethod> {
  readonly name: M;
  readonly request: AdminRequest<M>;
  readonly signal: AbortSignal;
}

/** Makes one attempt through `contact`. It rejects with UNAVAILABLE only if the call had no effect. */
export async function attemptCall<M extends AdminMethod>(
  http: ClusterHttp,
  { address }: Contact,
  { name, request, signal }: AdminCall<M>,
): Promise<AdminResponse<M>> {
  const method = AdminService.method[name];
  const input: Methods[M]["input"] = method.input;
  const output: Methods[M]["output"] = method.output;
  const path = `/${AdminService.typeName}/${method.name}`;
  const body = toJsonString(input, request);
  const { status, text } = await http.send(address, { method: "POST", path, body, signal });
  if (status !== 200) throw rpcError(status, text);
  try {
    return fromJsonString(output, text, { ignoreUnknownFields: true });
  } catch (error) {
    const why = `${address} returned an invalid response: ${errorMessage(error)}`;
    throw new KQueueyError("OUTCOME_UNKNOWN", why);
  }
}

/**
 * Whether the leader tried to transfer leadership and the other node did not take over. This is not retried, because
 * each attempt pauses writes.
 */
export function isFailedTransfer(error: KQueueyError): boolean {
  return hasReason(error, "transfer-failed");
}
