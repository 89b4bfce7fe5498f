/** Tests the forwarding of administration requests between two nodes whose relays are connected in memory. */
import { encodeUtf8, nodeId } from "@kqueuey/base";
import { NODE_HEADER } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { CallAborter } from "../../broker/call-signal.ts";
import type { PlainHandler, PlainRequest } from "../../http/exchange.ts";
import { isJson, json, parseJson } from "../../http/json.ts";
import { forwardToLeader, forwardToNamedNode } from "./forwarding.ts";
import { PeerRelay } from "./peer-relay.ts";

/** Returns a way to send requests to node 1. Node 2 is the leader and serves them with `handle`. */
function setUp(forward: typeof forwardToLeader, handle: PlainHandler["handle"]) {
  const link = { isUp: true };
  const relayOf = (self: number, other: () => PeerRelay): PeerRelay =>
    new PeerRelay({
      isAvailable: (peer) => link.isUp && peer <= 2,
      send: (_to, frame) => {
        setImmediate(() => other().onFrame(nodeId(self), Buffer.concat(frame)));
        return true;
      },
      onFault: () => undefined,
    });
  const one: PeerRelay = relayOf(1, () => two);
  const two = relayOf(2, () => one);
  const reject = { handle: async () => json(421, {}) };
  const handler = forward("/path", reject, { relay: one, self: 1, leader: () => 2 });
  forward("/path", { handle }, { relay: two, self: 2, leader: () => 2 });
  const request: PlainRequest = {
    method: "POST",
    path: "/path",
    query: "",
    header: (name) => (name === "content-type" ? "application/json" : "secret"),
    body: encodeUtf8('{"node":3}'),
    origin: "",
    signal: new CallAborter(),
  };
  return {
    link,
    send: (changes: Partial<PlainRequest> = {}) => handler.handle({ ...request, ...changes }),
  };
}

const echo: PlainHandler["handle"] = async (request) =>
  json(200, [isJson(request), parseJson(request.body), request.header("authorization")]);

test("a follower forwards a request to the leader without the caller's credentials", async () => {
  expect(await setUp(forwardToLeader, echo).send()).toMatchObject({
    status: 200,
    headers: { [NODE_HEADER]: "2", "content-type": "application/json" },
    body: '[true,{"node":3},null]\n',
  });
});

test("a follower that cannot forward to the leader rejects the request as older versions do", async () => {
  const { link, send } = setUp(forwardToLeader, echo);
  link.isUp = false;
  expect(await send()).toEqual(json(421, {}));
});

test("requests beyond the limit are refused, and those in flight have an unknown outcome if the leader is lost", async () => {
  const { link, send } = setUp(forwardToLeader, () => new Promise(() => undefined));
  const inFlight = Array.from({ length: 16 }, () => send());
  expect((await send()).status).toBe(503);
  link.isUp = false;
  for (const { body } of await Promise.all(inFlight)) expect(body).toContain("OUTCOME_UNKNOWN");
});

test("a handler that throws, and a request or response that is too large, yield an error response", async () => {
  const body = new Uint8Array(1_048_577);
  const throwing = setUp(forwardToLeader, () => Promise.reject(new Error("bug")));
  expect((await throwing.send()).status).toBe(500);
  expect((await throwing.send({ body })).status).toBe(413);
  const large = setUp(forwardToLeader, async () => ({ status: 200, headers: {}, body }));
  expect((await large.send()).status).toBe(413);
});

test.each([
  ["", 421],
  ["node=2", 200],
  ["node=3", 503],
  ["node=0", 400],
  ["node=65536", 400],
])("a request with the query %j gets status %i", async (query, status) => {
  expect((await setUp(forwardToNamedNode, echo).send({ query })).status).toBe(status);
});
