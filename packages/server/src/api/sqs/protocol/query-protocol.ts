/**
 * The older Query protocol of SQS (2012-11-05). It adds two things to the common protocol: the path of a request can
 * name the queue, and a client can ask for JSON instead of XML.
 */

import { echo } from "../../../http/echo.ts";
import type { PlainRequest, PlainResponse, RequestHead } from "../../../http/exchange.ts";
import { AwsError } from "../../aws/aws-error.ts";
import type { Members } from "../../aws/input.ts";
import type { Protocol, ProtocolRequest, ResponseTarget } from "../../aws/protocol.ts";
import { createQueryProtocol } from "../../aws/query-protocol.ts";
import { requestTable, responseTable } from "./member-tables.ts";
import { asJsonResult } from "./query-json.ts";

const JSON_TYPE = "application/json";

const xmlProtocol = createQueryProtocol({
  namespace: "http://queue.amazonaws.com/doc/2012-11-05/",
  requestTable,
  responseTable,
  errorDetail: "<Detail/>",
});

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
  const parsed = xmlProtocol.read(request);
  const { action } = parsed;
  if (isQueuePath(request.path) && (action === "CreateQueue" || action === "ListQueues")) {
    throw new AwsError(
      "UnknownOperation",
      `The action ${echo(action)} is not valid for this endpoint.`,
    );
  }
  return {
    action,
    members: () => {
      const members = parsed.members();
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

function writeResponse(target: ResponseTarget, output: Members | undefined): PlainResponse {
  if (!wantsJson(target.head)) return xmlProtocol.writeResponse(target, output);
  const { action, requestId } = target;
  const response = {
    ...(output === undefined ? {} : { [`${action}Result`]: asJsonResult(action, output) }),
    ResponseMetadata: { RequestId: requestId },
  };
  return {
    status: 200,
    headers: headersOf(requestId),
    body: JSON.stringify({ [`${action}Response`]: response }),
  };
}

function writeError(error: AwsError, requestId: string, head: RequestHead): PlainResponse {
  if (error.kind === "NoAction" || !wantsJson(head))
    return xmlProtocol.writeError(error, requestId, head);
  const { status } = error;
  const side = status >= 500 ? "Receiver" : "Sender";
  const details = { Code: error.code, Message: error.queryMessage, Type: side };
  const body = JSON.stringify({ Error: details, RequestId: requestId });
  return { status, headers: headersOf(requestId), body };
}

function headersOf(requestId: string): Readonly<Record<string, string>> {
  return { "Content-Type": JSON_TYPE, "x-amzn-RequestId": requestId };
}
