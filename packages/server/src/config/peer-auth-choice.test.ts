/** Tests which configurations are refused because their peer port would bypass their access keys. */
import { expect, test } from "vitest";
import { loadConfig } from "./load.ts";

const SINGLE = { auth: "all", accessKeysFile: "keys.yaml", peerListen: "0.0.0.0:9325" };
const MEMBER = { ...SINGLE, clusterId: "prod", nodeId: "1", peers: "1@a:9325,2@b:9325" };

function load(flags: Readonly<Record<string, unknown>>): unknown {
  return loadConfig({ flags, env: {}, readFile: () => `shop: ${"s".repeat(40)}` });
}

test.each([
  ["a member", MEMBER],
  ["a member that accepts plaintext from clients", { ...MEMBER, tlsOptional: true }],
  ["a member with only a client certificate", { ...MEMBER, clientTlsDirectory: "/tls" }],
  ["a joining node", { ...SINGLE, join: "http://a:9324", token: "kqj_x" }],
])("%s with access keys and an unprotected peer port is refused", (_what, flags) => {
  expect(() => load(flags)).toThrow(/--peer-tls-directory.*--peer-auth off.*without downtime/s);
});

test.each([
  ["a peer certificate", { ...MEMBER, peerTlsDirectory: "/tls" }],
  ["peerAuth off", { ...MEMBER, peerAuth: "off" }],
  ["a peer port on loopback", { ...MEMBER, peerListen: "127.0.0.1:9325" }],
  ["no access keys", { ...MEMBER, auth: "off", accessKeysFile: undefined }],
  ["no peers", SINGLE],
])("a node with %s is accepted", (_what, flags) => {
  expect(() => load(flags)).not.toThrow();
});

test.each(["all", "", false])("the value %j of peerAuth is refused", (peerAuth) => {
  expect(() => load({ ...MEMBER, peerAuth })).toThrow("must be off");
});
