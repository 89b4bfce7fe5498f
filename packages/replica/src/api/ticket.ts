/** The handle through which a replica replies to a request. */
import type { NodeId } from "@kqueuey/base";
import type { EngineReply } from "./engine-request.ts";

/** One request's reply callback and cancellation state. */
export interface Ticket {
  reply(reply: EngineReply): void;
  /** True if the caller has gone, so nothing needs to be granted to it. */
  cancelled: boolean;
  /** The follower that forwarded the request, or 0 if it is local. */
  readonly origin: NodeId | 0;
  /** The serial of the receive that belongs to this ticket, or 0 if there is none. */
  receive: number;
}
