/**
 * Audits membership requests. They all use one route, so the record names the action and the node. The node that
 * accepts a request audits it, even if it forwards the request to the leader.
 */
import { isRecord } from "@kqueuey/contract";
import type { PlainHandler, PlainResponse } from "../../http/exchange.ts";
import { parseJson } from "../../http/json.ts";
import { ANONYMOUS } from "../access-control.ts";
import type { Auditor } from "./http-audit.ts";

/** The query parameter in which the `/members` handler finds the caller. Forwarding keeps it, unlike credentials. */
export const CALLER_PARAMETER = "caller";

const FORBIDDEN_STATUS = 403;

/** Wraps the `/members` handler. It replaces the request's query, so a client cannot name another caller. */
export function auditMembership(handler: PlainHandler, { audit, identify }: Auditor): PlainHandler {
  return {
    ...handler,
    async handle(request) {
      const { from, method, path } = request;
      if (method === "GET" || method === "HEAD") return handler.handle(request);
      const what = `${method} ${path}`;
      const who = identify({
        authorization: request.header("authorization"),
        from,
        operation: what,
      });
      const query = new URLSearchParams({ [CALLER_PARAMETER]: who }).toString();
      const response = await handler.handle({ ...request, query });
      const answer = response.status < 400 ? "done" : String(response.status);
      audit.recordAction({ who, from, what, on: describeChange(request.body, response), answer });
      return response;
    },
  };
}

/** Wraps the `/join` handler, whose callers present a join token instead of an access key. */
export function auditJoins(handler: PlainHandler, { audit }: Auditor): PlainHandler {
  return {
    ...handler,
    async handle(request) {
      const response = await handler.handle(request);
      const event = {
        who: ANONYMOUS,
        from: request.from,
        what: `${request.method} ${request.path}`,
      };
      if (response.status === FORBIDDEN_STATUS) {
        audit.recordRejection({ answer: "ACCESS_DENIED", ...event });
      } else if (response.status < 400) {
        audit.recordAction({ on: `node ${nodeIdIn(response)}`, answer: "done", ...event });
      }
      return response;
    },
  };
}

/** Describes a request, as in "invite node 4 to replace node 3". It copies only short words and numbers. */
function describeChange(body: Uint8Array, response: PlainResponse): string | undefined {
  const {
    action,
    dryRun,
    empty,
    from,
    group,
    node = nodeIdIn(response),
    replaces,
    replicas,
    stopped,
    undo,
  } = recordOf(body);
  if (typeof action !== "string" || !/^[a-z]{1,20}$/.test(action)) return undefined;
  const isAssessment = action === "recover" && from === undefined && empty !== true;
  return [
    action,
    ...(typeof node === "number" ? [`node ${node}`] : []),
    ...(typeof group === "number" ? [`group ${group}`] : []),
    ...(typeof from === "number" ? [`from node ${from}`] : []),
    ...(empty === true ? ["(empty)"] : []),
    ...(typeof replaces === "number" ? [`to replace node ${replaces}`] : []),
    ...(typeof stopped === "boolean" ? [stopped ? "(stop)" : "(resume)"] : []),
    ...(typeof replicas === "number" ? [`with ${replicas} replicas`] : []),
    ...(undo === true ? ["(undo)"] : []),
    ...(dryRun === true || isAssessment ? ["(dry run)"] : []),
  ].join(" ");
}

function nodeIdIn({ body }: PlainResponse): number | undefined {
  const { nodeId } = recordOf(typeof body === "string" ? Buffer.from(body) : body);
  return typeof nodeId === "number" ? nodeId : undefined;
}

function recordOf(body: Uint8Array): Readonly<Record<string, unknown>> {
  const value = parseJson(body);
  return isRecord(value) ? value : {};
}
