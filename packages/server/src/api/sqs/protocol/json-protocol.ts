/**
 * The AWS JSON 1.0 protocol of SQS. The action is in the `X-Amz-Target` header, the request's members (fields) form one
 * JSON object, and an error is identified by the type name in `__type`.
 */
import { decodeUtf8 } from "@kqueuey/base";
import type { PlainRequest, PlainResponse, RequestHead } from "../../../http/exchange.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { hasTooManyValues } from "../../../http/json-size.ts";
import { AwsError } from "../../aws/aws-error.ts";
import type { Members } from "../../aws/input.ts";
import type { Protocol, ResponseTarget } from "../../aws/protocol.ts";

const CONTENT_TYPE = "application/x-amz-json-1.0";
const TARGET_PREFIX = "AmazonSQS.";

/**
 * Whether the request uses this protocol, on any path. A form-encoded request never does, even with an `X-Amz-Target`
 * header.
 */
export function isJsonProtocol(head: RequestHead): boolean {
  const type = head.header("content-type") ?? "";
  if (type.startsWith(CONTENT_TYPE)) return true;
  if (type.startsWith("application/x-www-form-urlencoded")) return false;
  return head.header("x-amz-target")?.startsWith(TARGET_PREFIX) === true;
}

/** The JSON protocol's request parser and response writers. */
export const jsonProtocol: Protocol = {
  name: "json",
  read: (request) => ({
    action: readAction(request),
    members: () => readMembers(request.body),
  }),
  writeResponse,
  writeError,
};

/** Reads the action name from `X-Amz-Target`. */
function readAction(request: PlainRequest): string {
  const target = request.header("x-amz-target");
  if (target?.startsWith(TARGET_PREFIX)) return target.slice(TARGET_PREFIX.length);
  throw new AwsError(
    "UnknownOperation",
    `The header X-Amz-Target must be ${TARGET_PREFIX}<Action>.`,
  );
}

/** Parses the members from the body. An empty body has no members. */
function readMembers(body: Uint8Array): Members {
  if (body.length === 0) return {};
  if (hasTooManyValues(body)) {
    throw new AwsError("MalformedInput", "The body has too many values.");
  }
  const text = decodeUtf8(body);
  if (text === undefined) throw new AwsError("MalformedInput", "The body is not valid UTF-8.");
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new AwsError("MalformedInput", "The body is not valid JSON.");
  }
  if (isJsonRecord(value)) return value;
  throw new AwsError("MalformedInput", "The body must be a JSON object.");
}

function writeResponse(target: ResponseTarget, output: Members | undefined): PlainResponse {
  return serializedJsonResponse(target, output === undefined ? "" : JSON.stringify(output));
}

/** Wraps already serialized JSON in a success response. */
export function serializedJsonResponse(target: ResponseTarget, json: string): PlainResponse {
  const headers = { "Content-Type": CONTENT_TYPE, "x-amzn-RequestId": target.requestId };
  return { status: 200, headers, body: json };
}

/**
 * Writes an error response. Clients that set `x-amzn-query-mode` get the Query protocol's HTTP status; all others get
 * 400 for every client error.
 */
function writeError(error: AwsError, requestId: string, head: RequestHead): PlainResponse {
  const keepsStatus = error.status >= 500 || head.header("x-amzn-query-mode") === "true";
  const side = error.status >= 500 ? "Receiver" : "Sender";
  return {
    status: keepsStatus ? error.status : 400,
    headers: {
      "Content-Type": CONTENT_TYPE,
      "x-amzn-RequestId": requestId,
      "x-amzn-query-error": `${error.code};${side}`,
    },
    body: JSON.stringify({ __type: error.type, message: error.message }),
  };
}
