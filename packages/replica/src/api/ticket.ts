/**
 * Defines `Ticket`, the handle that accompanies a request through the replica. The replica replies through it and uses
 * it to see whether the caller is still waiting.
 */
import type { NodeId } from "@kqueuey/base";
import type { EngineReply } from "./engine-request.ts";

/** One request's reply callback and cancellation state. */
export interface Ticket {
  reply(reply: EngineReply): void;
  /** True if the caller is no longer waiting, so no messages should be leased to it. */
  cancelled: boolean;
  /** The follower that forwarded the request, or 0 if it is local. */
  readonly origin: NodeId | 0;
  /** The serial number under which the receive handler tracks this request, or 0 if it tracks none. */
  receive: number;
}
