/** Tests the comparison of a joining node's security settings with the cluster's, and the printed flags. */
import { expect, test } from "vitest";
import { securityFlags, securityMismatches } from "./node-security.ts";

const SECURE = {
  clientTls: "required",
  peerTls: "required",
  auth: "all",
  sealingKeys: ["0a"],
} as const;

test.each([
  [{ clientTls: "off" }, {}, "--client-tls-directory"],
  [{ peerTls: "off" }, {}, "--peer-tls-directory"],
  [{}, { peerTls: "off" }, "--peer-auth off"],
  [{ peerTls: "off", lacksPeerAuth: true }, { peerTls: "off", isSecured: true }, "--peer-auth off"],
  [{ peerTls: "off", lacksPeerAuth: true }, { isSecured: true }, "--peer-tls-directory"],
  [{ peerTls: "off", lacksPeerAuth: true }, { peerTls: "off" }, undefined],
  [{ certifiedIds: [3] }, {}, "not for node-4"],
  [{ auth: "off" }, {}, "--auth all"],
  [{ sealingKeys: ["0b"] }, {}, "--sealing-key-file"],
  [{ sealingKeys: ["0b", "0a"], certifiedIds: [4] }, {}, undefined],
  [{ auth: "off" }, { isSecured: true }, undefined],
  [{ clientTls: "off", peerTls: "off" }, { clientTls: "optional", peerTls: "optional" }, undefined],
] as const)("a node with %j joining a cluster with %j is told: %s", (joining, cluster, advice) => {
  const problems = securityMismatches(
    { id: 4, ...SECURE, ...joining },
    { isSecured: false, ...SECURE, ...cluster },
  );
  expect(problems).toEqual(advice === undefined ? [] : [expect.stringContaining(advice)]);
});

test("the flags for a new node repeat the leader's paths, with the new node's certificate directory", () => {
  const config = {
    nodeId: 1,
    clientTlsDirectory: "/etc/tls",
    peerTlsDirectory: "/etc/node-10/node-1",
    peerListen: { host: "10.0.0.1", port: 9325 },
    peerAuth: "off",
    tlsOptional: false,
    auth: undefined,
    accessKeysFile: undefined,
    sealingKeyFile: "/etc/sealing",
  } as const;
  expect(securityFlags(config, 4).join(" ")).toBe(
    "--client-tls-directory /etc/tls --peer-tls-directory /etc/node-10/node-4 --peer-auth off --auth off --sealing-key-file /etc/sealing",
  );
});
