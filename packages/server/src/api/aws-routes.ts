/**
 * Combines the AWS APIs with the node's other routes. Clients may post to a queue's bare name, such as `/metrics`, so a
 * POST that is an AWS request takes precedence over a route with the same path.
 */
import type { PlainHandler, PlainRequest, RequestHead } from "../http/exchange.ts";
import type { PlainRoute, RawRoute } from "../http/router.ts";
import { peekParameter } from "./aws/query-parameters.ts";
import { isAwsRequest } from "./aws-api.ts";
import { isJsonProtocol } from "./sqs/protocol/json-protocol.ts";

type Route = PlainRoute | RawRoute;

/** Returns `others` together with the routes for `aws`, in the order in which they must be tried. */
export function withAwsRoutes(aws: PlainHandler, others: readonly Route[]): readonly Route[] {
  const handle: PlainHandler["handle"] = (request) => {
    if (isJsonProtocol(request)) return aws.handle(request);
    // `curl --data` declares a form by default. Without an action, the request is meant for the other route.
    const other = others.find((route) => route.matches(request));
    if (other?.kind === "plain" && !hasAction(request)) return other.handler.handle(request);
    return aws.handle(request);
  };
  return [
    { kind: "plain", matches: isAwsPost, handler: { ...aws, handle } },
    ...others,
    { kind: "plain", matches: isAwsRequest, onGet: "acts", handler: aws },
  ];
}

function isAwsPost(head: RequestHead): boolean {
  return head.method === "POST" && isAwsRequest(head);
}

function hasAction(request: PlainRequest): boolean {
  return peekParameter(request, "Action") !== undefined;
}
