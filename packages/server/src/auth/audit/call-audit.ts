/** Records the outcomes of authorized broker calls in the audit log. */
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../../broker/broker.ts";
import type { Authorizer } from "../authorizer.ts";
import { changesOf } from "./audited-changes.ts";

/** A call that has passed its first authorization. A later check can still reject it. */
interface AuditedCall {
  readonly context: CallContext;
  readonly what: keyof Broker;
  readonly on: string | undefined;
}

/** Records an administrative call with what its `input` sets. `error` is undefined if the call has succeeded. */
export function auditChange(
  authorizer: Authorizer,
  { context, what, on }: AuditedCall,
  input: unknown,
  error?: unknown,
): void {
  const { principal: who, from } = context;
  const answer = answerOf(error);
  if (isRejection(answer)) authorizer.recordAudit(context, what, on, error);
  else
    authorizer.audit.recordAction({ who, from, what, on, changes: changesOf(what, input), answer });
}

/** Records an access to messages. A rejection is left out, because the check that caused it has recorded it. */
export function auditAccess(
  authorizer: Authorizer,
  { context, what, on }: AuditedCall,
  error?: unknown,
): void {
  const { principal: who, from } = context;
  const answer = answerOf(error);
  if (!isRejection(answer)) authorizer.audit.recordAccess({ who, from, what, on, answer });
}

function answerOf(error: unknown): string {
  return error === undefined ? "done" : KQueueyError.from(error).code;
}

function isRejection(answer: string): boolean {
  return answer === "ACCESS_DENIED" || answer === "UNAUTHENTICATED";
}
