/**
 * The older Query protocol of SQS (2012-11-05): requests are form or query-string parameters, and responses are XML.
 */

import { echo } from "../../../http/echo.ts";
import type { PlainRequest, PlainResponse, RequestHead } from "../../../http/exchange.ts";
import { SqsError } from "../errors.ts";
import type { Members } from "../validation/input.ts";
import type { Protocol, ProtocolRequest, ResponseTarget } from "./protocol.ts";
import { asJsonResult } from "./query-json.ts";
import { readMembers, writeMembers } from "./query-members.ts";
import { parameter, readParameters } from "./query-parameters.ts";
import { element, escapeText } from "./xml.ts";

const DECLARATION = '<?xml version="1.0"?>';
const JSON_TYPE = "application/json";
const NAMESPACE = 'xmlns="http://queue.amazonaws.com/doc/2012-11-05/"';

/**
 * Whether the request uses this protocol: it is form-encoded, has an `Action` in its query string, or is sent to a
 * queue's path.
 */
export function isQueryProtocol(head: RequestHead): boolean {
  if (head.header("content-type")?.startsWith("application/x-www-form-urlencoded")) return true;
  if (/(^|&)Action=/.test(head.query)) return true;
  return (head.method === "GET" || head.method === "POST") && isQueuePath(head.path);
}

/** The Query protocol's request parser and response writers. */
export const queryProtocol: Protocol = {
  name: "query",
  read,
  writeResponse,
  writeError,
};

/** Whether `path` has the form "/000000000000/name", to which clients send requests for one queue. */
function isQueuePath(path: string): boolean {
  return /\/\d{12}\/+[^/]+\/*$/.test(path);
}

function read(request: PlainRequest): ProtocolRequest {
  const root = readParameters(request);
  const action = parameter(root, "Action") ?? "";
  if (action === "")
    throw new SqsError("NoAction", "The request must contain the parameter Action.");
  if (isQueuePath(request.path) && (action === "CreateQueue" || action === "ListQueues")) {
    throw new SqsError(
      "UnknownOperation",
      `The action ${echo(action)} is not valid for this endpoint.`,
    );
  }
  return {
    action,
    members: () => {
      const members = readMembers(action, root);
      return WITHOUT_QUEUE_URL.has(action) ? members : withQueueOfPath(members, request.path);
    },
  };
}

/** Actions that have no `QueueUrl` parameter and therefore ignore the request path. */
const WITHOUT_QUEUE_URL: ReadonlySet<string> = new Set([
  "CancelMessageMoveTask",
  "CreateQueue",
  "GetQueueUrl",
  "ListMessageMoveTasks",
  "ListQueues",
  "StartMessageMoveTask",
]);

/** Uses the request path as `QueueUrl` if that parameter is absent. */
function withQueueOfPath(members: Members, path: string): Members {
  if (Object.hasOwn(members, "QueueUrl") || /^\/*$/.test(path)) return members;
  return { ...members, QueueUrl: path };
}

/** Whether the request asks for JSON instead of XML. Amazon SQS honours that only for `GET`. */
function wantsJson(head: RequestHead): boolean {
  return head.method === "GET" && head.header("accept")?.includes(JSON_TYPE) === true;
}

function writeJsonResponse(target: ResponseTarget, output: Members | undefined): PlainResponse {
  const { action, requestId } = target;
  const response = {
    ...(output === undefined ? {} : { [`${action}Result`]: asJsonResult(action, output) }),
    ResponseMetadata: { RequestId: requestId },
  };
  return {
    status: 200,
    headers: headersOf(requestId, JSON_TYPE),
    body: JSON.stringify({ [`${action}Response`]: response }),
  };
}

function writeResponse(target: ResponseTarget, output: Members | undefined): PlainResponse {
  if (wantsJson(target.head)) return writeJsonResponse(target, output);
  const { action, requestId } = target;
  const result =
    output === undefined ? "" : element(`${action}Result`, writeMembers(action, output));
  const metadata = element("ResponseMetadata", element("RequestId", requestId));
  return {
    status: 200,
    headers: headersOf(requestId),
    body: `${DECLARATION}<${action}Response ${NAMESPACE}>${result}${metadata}</${action}Response>`,
  };
}

function writeError(error: SqsError, requestId: string, head: RequestHead): PlainResponse {
  const { status } = error;
  if (error.kind === "NoAction") {
    return { status, headers: headersOf(requestId), body: "<UnknownOperationException/>\n" };
  }
  if (wantsJson(head)) {
    const side = status >= 500 ? "Receiver" : "Sender";
    const details = { Code: error.code, Message: error.queryMessage, Type: side };
    const body = JSON.stringify({ Error: details, RequestId: requestId });
    return { status, headers: headersOf(requestId, JSON_TYPE), body };
  }
  const content =
    element("Type", status >= 500 ? "Receiver" : "Sender") +
    element("Code", error.code) +
    element("Message", escapeText(error.queryMessage)) +
    element("Detail", "");
  const request = element("RequestId", requestId);
  return {
    status,
    headers: headersOf(requestId),
    body: `${DECLARATION}<ErrorResponse ${NAMESPACE}>${element("Error", content)}${request}</ErrorResponse>`,
  };
}

function headersOf(requestId: string, type = "text/xml"): Readonly<Record<string, string>> {
  return { "Content-Type": type, "x-amzn-RequestId": requestId };
}
