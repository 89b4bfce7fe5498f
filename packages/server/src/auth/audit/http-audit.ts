/** Wrappers that record administrative HTTP requests in the audit log. */
import { isRecord } from "@kqueuey/contract";
import type { PlainHandler, PlainResponse } from "../../http/exchange.ts";
import type { Guard, RequestCredentials } from "../../http/guard.ts";
import type { AuditEvent, AuditLog } from "./audit-log.ts";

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
      audit.recordAction({ who, from, what: operation, ...keyIn(response), answer });
      return response;
    },
  };
}

/** The id, rights, limits and expiry times of the access key in a response, if there is one. */
function keyIn({ body }: PlainResponse): Pick<AuditEvent, "on" | "allow" | "changes"> {
  const parsed: unknown = typeof body === "string" ? JSON.parse(body) : undefined;
  if (!isRecord(parsed)) return {};
  const { id, allow, limits = {}, expiresAt, oldSecretUntil } = parsed;
  if (typeof id !== "string") return {};
  if (!Array.isArray(allow)) return { on: id };
  return { on: id, allow: allow.join(","), changes: { limits, expiresAt, oldSecretUntil } };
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
