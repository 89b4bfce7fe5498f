/** Cancels a flow, for the client, the command line and the console. This code also runs in a browser. */
import type { RpcRequest, RpcResponse } from "@kqueuey/contract";

/** The id or the key of a parent. */
export type FlowTarget = RpcRequest<"cancelFlow">["target"];

/** What happened to the parent, and the number of descendants that were cancelled. */
export type CancelledFlow = Pick<RpcResponse<"cancelFlow">, "outcome" | "descendants">;

/** Sends `CancelFlow` until the cancellation has finished. A large flow needs several requests. */
export async function cancelWholeFlow(
  first: FlowTarget,
  request: (target: FlowTarget) => Promise<RpcResponse<"cancelFlow">>,
): Promise<CancelledFlow> {
  let descendants = 0;
  for (let target = first; ;) {
    const response = await request(target);
    descendants += response.descendants;
    if (response.outcome !== "unfinished") return { outcome: response.outcome, descendants };
    target = { case: "messageId", value: response.messageId };
  }
}
