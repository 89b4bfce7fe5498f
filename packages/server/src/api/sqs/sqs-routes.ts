/**
 * Combines the SQS API with the node's other routes. Clients may post to a queue's bare name, such as `/metrics`, so a
 * POST that is an SQS request takes precedence over a route with the same path.
 */
import type { PlainHandler, PlainRequest, RequestHead } from "../../http/exchange.ts";
import type { PlainRoute, RawRoute } from "../../http/router.ts";
import { isJsonProtocol } from "./protocol/json-protocol.ts";
import { isSqsRequest } from "./sqs-api.ts";

type Route = PlainRoute | RawRoute;

/** Returns `others` together with the routes for `sqs`, in the order in which they must be tried. */
export function withSqsRoutes(sqs: PlainHandler, others: readonly Route[]): readonly Route[] {
  const handle: PlainHandler["handle"] = (request) => {
    if (isJsonProtocol(request)) return sqs.handle(request);
    // `curl --data` declares a form by default. Without an action, the request is meant for the other route.
    const other = others.find((route) => route.matches(request));
    if (other?.kind === "plain" && !hasAction(request)) return other.handler.handle(request);
    return sqs.handle(request);
  };
  return [
    { kind: "plain", matches: isSqsPost, handler: { ...sqs, handle } },
    ...others,
    { kind: "plain", matches: isSqsRequest, onGet: "acts", handler: sqs },
  ];
}

function isSqsPost(head: RequestHead): boolean {
  return head.method === "POST" && isSqsRequest(head);
}

function hasAction({ query, body }: PlainRequest): boolean {
  const form = Buffer.from(body.buffer, body.byteOffset, body.length).toString("latin1");
  return /(?:^|&)Action=/.test(`${query}&${form}`);
}
