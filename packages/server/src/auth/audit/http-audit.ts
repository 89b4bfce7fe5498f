/** Wrappers that record administrative HTTP requests in the audit log. */
import type { PlainHandler, PlainResponse } from "../../http/exchange.ts";
import type { Guard, RequestCredentials } from "../../http/guard.ts";
import type { AuditLog } from "./audit-log.ts";

/** What the wrappers need: the audit log and a way to identify the caller. */
export interface Auditor {
  readonly audit: AuditLog;
  identify(credentials: RequestCredentials): string;
}

/** Wraps a handler so that its mutating requests are audited. GET and HEAD requests are not. */
export function auditMutations(handler: PlainHandler, { audit, identify }: Auditor): PlainHandler {
  return {
    ...handler,
    async handle(request) {
      const { from, method, path } = request;
      if (method === "GET" || method === "HEAD") return handler.handle(request);
      const operation = `${method} ${path}`;
      const who = identify({ authorization: request.header("authorization"), from, operation });
      const response = await handler.handle(request);
      const answer = response.status < 400 ? "done" : String(response.status);
      audit.recordAction({ who, from, what: operation, on: keyIdIn(response), answer });
      return response;
    },
  };
}

/** The id of the access key in a response, if there is one. */
function keyIdIn({ body }: PlainResponse): string | undefined {
  if (typeof body !== "string") return undefined;
  const parsed: unknown = JSON.parse(body);
  const isNamed = typeof parsed === "object" && parsed !== null && "id" in parsed;
  return isNamed && typeof parsed.id === "string" ? parsed.id : undefined;
}

/**
 * Wraps a guard so that it also audits the requests that it admits. It is used for backups, which expose all of the
 * cluster's data.
 */
export function auditAdmissions(guard: Guard, { audit, identify }: Auditor): Guard {
  return (credentials) => {
    guard(credentials);
    const { from, operation } = credentials;
    audit.recordAction({ who: identify(credentials), from, what: operation, answer: "begun" });
  };
}
