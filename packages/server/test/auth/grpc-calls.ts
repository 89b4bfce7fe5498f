/** Makes native API calls over gRPC and gRPC-Web, and classifies the responses for access control tests. */
import { type DescMethodUnary, fromJson, type JsonObject } from "@bufbuild/protobuf";
import { Code, ConnectError, type Transport } from "@connectrpc/connect";
import {
  createGrpcTransport,
  createGrpcWebTransport,
  Http2SessionManager,
} from "@connectrpc/connect-node";
import {
  authorizationOf,
  descriptorOf,
  ErrorDetailSchema,
  type MethodName,
} from "@kqueuey/contract";
import type { AccessOutcome, ApiCall, TestKey } from "./api-calls.ts";

export function grpc(name: MethodName, body: JsonObject): ApiCall {
  return (baseUrl, key) => {
    const sessionManager = new Http2SessionManager(baseUrl);
    const transport = createGrpcTransport({ baseUrl, sessionManager });
    return callUnary(transport, key, name, body).finally(() => sessionManager.abort());
  };
}

export function grpcWeb(name: MethodName, body: JsonObject): ApiCall {
  return (baseUrl, key) =>
    callUnary(createGrpcWebTransport({ baseUrl, httpVersion: "1.1" }), key, name, body);
}

async function callUnary(
  transport: Transport,
  key: TestKey | undefined,
  name: MethodName,
  body: JsonObject,
): Promise<AccessOutcome> {
  const method: DescMethodUnary = descriptorOf(name);
  const headers = key && { authorization: authorizationOf(key) };
  try {
    await transport.unary(method, undefined, undefined, headers, fromJson(method.input, body));
    return "allowed";
  } catch (thrown) {
    const error = ConnectError.from(thrown);
    if (error.code === Code.Unauthenticated) return "unauthenticated";
    if (error.code === Code.PermissionDenied) return "denied";
    // An error without details comes from the transport, and says nothing about access.
    if (error.findDetails(ErrorDetailSchema).length === 0) throw error;
    return "allowed";
  }
}
