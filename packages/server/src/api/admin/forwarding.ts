/**
 * Wraps administration handlers so that any node accepts their requests and forwards them to the node that must serve
 * them. A response that comes from that node names it in `NODE_HEADER`. Peers call the unwrapped handler, so a request
 * is forwarded at most once.
 */
import { nodeId } from "@kqueuey/base";
import { NODE_HEADER } from "@kqueuey/contract";
import type { PlainHandler, PlainResponse } from "../../http/exchange.ts";
import { json } from "../../http/json.ts";
import { NO_RESPONSE_STATUS, type PeerRelay } from "./peer-relay.ts";

/** The status with which a handler rejects a request that only the leader serves. */
const NOT_LEADER_STATUS = 421;
const NODE_ID_MAX = 65_535;

/** Dependencies of the forwarding wrappers. */
export interface ForwardingDeps {
  readonly relay: PeerRelay;
  /** This node's id. */
  readonly self: number;
  /** The leader's id, or 0 while there is none. */
  leader(): number;
}

/** Forwards a request to the leader if this node is not the leader. If that fails, the rejection stands. */
export function forwardToLeader(
  path: string,
  handler: PlainHandler,
  { relay, self, leader }: ForwardingDeps,
): PlainHandler {
  relay.serve(path, handler);
  return {
    ...handler,
    async handle(request) {
      const to = leader();
      const local = await handler.handle(request);
      if (to === self) return servedBy(self, local);
      if (to === 0 || local.status !== NOT_LEADER_STATUS) return local;
      return servedBy(to, (await relay.call(nodeId(to), request)) ?? local);
    },
  };
}

/** Forwards a request with the query parameter `node=ID` to that node. */
export function forwardToNamedNode(
  path: string,
  handler: PlainHandler,
  { relay, self }: ForwardingDeps,
): PlainHandler {
  relay.serve(path, handler);
  return {
    ...handler,
    async handle(request) {
      const named = new URLSearchParams(request.query).get("node") ?? String(self);
      const to = /^[1-9]\d{0,4}$/.test(named) ? Number(named) : Number.NaN;
      if (!(to <= NODE_ID_MAX)) {
        const message = `node must be a node id from 1 to ${NODE_ID_MAX}`;
        return json(400, { code: "INVALID_ARGUMENT", message });
      }
      if (to === self) return servedBy(self, await handler.handle(request));
      const response = await relay.call(nodeId(to), request);
      if (response !== undefined) return servedBy(to, response);
      const message = `node ${self} cannot forward the request to node ${to}, which is down or is not a member`;
      return json(503, { code: "UNAVAILABLE", message });
    },
  };
}

function servedBy(node: number, response: PlainResponse): PlainResponse {
  if (response.status === NOT_LEADER_STATUS || response.status === NO_RESPONSE_STATUS)
    return response;
  return { ...response, headers: { ...response.headers, [NODE_HEADER]: String(node) } };
}
