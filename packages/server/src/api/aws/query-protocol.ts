/** The AWS Query protocol: requests are form or query-string parameters, and responses are XML. */
import type { PlainRequest, PlainResponse } from "../../http/exchange.ts";
import { AwsError } from "./aws-error.ts";
import type { Members } from "./input.ts";
import type { Protocol, ProtocolRequest, ResponseTarget } from "./protocol.ts";
import { type MemberTable, readMembers, writeMembers } from "./query-members.ts";
import { parameter, readParameters } from "./query-parameters.ts";
import { element, escapeText } from "./xml.ts";

/** What the Query protocol needs to know about a service. */
export interface QuerySchema {
  /** The XML namespace of responses. */
  readonly namespace: string;
  requestTable(action: string): MemberTable;
  responseTable(action: string): MemberTable;
  /** The XML that follows the message of an error. */
  readonly errorDetail: string;
}

const DECLARATION = '<?xml version="1.0"?>';

/** Creates the request parser and the response writers of a service. */
export function createQueryProtocol(schema: QuerySchema): Protocol {
  return {
    name: "query",
    read: (request) => read(schema, request),
    writeResponse: (target, output) => writeResponse(schema, target, output),
    writeError: (error, requestId) => writeError(schema, error, requestId),
  };
}

function read(schema: QuerySchema, request: PlainRequest): ProtocolRequest {
  const root = readParameters(request);
  const action = parameter(root, "Action") ?? "";
  if (action === "")
    throw new AwsError("NoAction", "The request must contain the parameter Action.");
  return { action, members: () => readMembers(root, schema.requestTable(action)) };
}

function writeResponse(
  schema: QuerySchema,
  target: ResponseTarget,
  output: Members | undefined,
): PlainResponse {
  const { action, requestId } = target;
  const result =
    output === undefined
      ? ""
      : element(`${action}Result`, writeMembers(output, schema.responseTable(action)));
  const metadata = element("ResponseMetadata", element("RequestId", requestId));
  return {
    status: 200,
    headers: headersOf(requestId),
    body: `${DECLARATION}<${action}Response xmlns="${schema.namespace}">${result}${metadata}</${action}Response>`,
  };
}

function writeError(schema: QuerySchema, error: AwsError, requestId: string): PlainResponse {
  const { status } = error;
  if (error.kind === "NoAction") {
    return { status, headers: headersOf(requestId), body: "<UnknownOperationException/>\n" };
  }
  const content =
    element("Type", status >= 500 ? "Receiver" : "Sender") +
    element("Code", error.code) +
    element("Message", escapeText(error.queryMessage)) +
    schema.errorDetail;
  const request = element("RequestId", requestId);
  return {
    status,
    headers: headersOf(requestId),
    body: `${DECLARATION}<ErrorResponse xmlns="${schema.namespace}">${element("Error", content)}${request}</ErrorResponse>`,
  };
}

function headersOf(requestId: string): Readonly<Record<string, string>> {
  return { "Content-Type": "text/xml", "x-amzn-RequestId": requestId };
}
