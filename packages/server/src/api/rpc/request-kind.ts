/** Classifies the methods of the native API for the request scheduler. */
import type { MethodName } from "@kqueuey/contract";
import type { RequestKind } from "../../http/exchange.ts";

const KINDS: Readonly<Record<string, RequestKind>> = {
  send: "send",
  publish: "send",
  importMessages: "send",
  getResult: "result",
  receive: "receive",
  tombstone: "lease",
  extend: "lease",
  release: "lease",
  complete: "completion",
  completeBatch: "completion",
} satisfies Partial<Record<MethodName, RequestKind>>;

/** Returns the kind of a method, whose name starts with a lower-case letter. */
export function rpcRequestKind(method: string): RequestKind {
  return KINDS[method] ?? "other";
}
