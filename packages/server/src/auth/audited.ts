/** Notes what administrators do over plain HTTP. */
import type { PlainHandler, PlainResponse } from "../http/exchange.ts";
import type { Guard, Knock } from "../http/guard.ts";
import type { Audit } from "./audit.ts";

export interface Auditor {
  readonly audit: Audit;
  identify(knock: Knock): string;
}

/** What changes something; a look is no act. */
export function auditPlain(handler: PlainHandler, { audit, identify }: Auditor): PlainHandler {
  return {
    ...handler,
    async handle(request) {
      const { from, method, path } = request;
      if (method === "GET" || method === "HEAD") return handler.handle(request);
      const what = `${method} ${path}`;
      const who = identify({ authorization: request.header("authorization"), from, what });
      const response = await handler.handle(request);
      const answer = response.status < 400 ? "done" : String(response.status);
      audit.acted({ who, from, what, on: idIn(response), answer });
      return response;
    },
  };
}

/** Of the access key that was made. */
function idIn({ body }: PlainResponse): string | undefined {
  if (typeof body !== "string") return undefined;
  const answer: unknown = JSON.parse(body);
  const isNamed = typeof answer === "object" && answer !== null && "id" in answer;
  return isNamed && typeof answer.id === "string" ? answer.id : undefined;
}

/** The guard, which also notes whom it lets through: whoever copies the cluster has all that is in it. */
export function auditPassing(guard: Guard, { audit, identify }: Auditor): Guard {
  return (knock) => {
    guard(knock);
    const { from, what } = knock;
    audit.acted({ who: identify(knock), from, what, answer: "begun" });
  };
}
