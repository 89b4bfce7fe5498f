/** Classifies an AWS request for the request scheduler, before it is authenticated or parsed. */
import type { RequestHead, RequestKind } from "../../http/exchange.ts";
import { peekParameter } from "./query-parameters.ts";

const KINDS: ReadonlyMap<string, RequestKind> = new Map([
  ["SendMessage", "send"],
  ["SendMessageBatch", "send"],
  ["Publish", "send"],
  ["PublishBatch", "send"],
  ["ReceiveMessage", "receive"],
  ["DeleteMessage", "lease"],
  ["DeleteMessageBatch", "lease"],
  ["ChangeMessageVisibility", "lease"],
  ["ChangeMessageVisibilityBatch", "lease"],
]);
/** A send with this attribute ends a lease. A body with the same text only exempts its send from refusals here. */
const COMPLETES = Buffer.from("kqueuey.completes");

/** Returns the kind of a request. One without an action may be meant for an administrative route. */
export function awsRequestKind(head: RequestHead, body: Uint8Array): RequestKind {
  const { method, query } = head;
  const target = head.header("x-amz-target");
  const action =
    target?.slice(target.indexOf(".") + 1) ?? peekParameter({ method, query, body }, "Action");
  if (action === undefined) return "operator";
  const kind = KINDS.get(action) ?? "other";
  if (kind !== "send") return kind;
  return Buffer.from(body.buffer, body.byteOffset, body.length).includes(COMPLETES)
    ? "completion"
    : kind;
}
