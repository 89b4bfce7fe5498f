/** Tests which combinations of authentication mode and listen address produce an exposure warning. */
import { describe, expect, it } from "vitest";
import { exposureWarning, peerExposureWarning } from "./exposure-warning.ts";

describe("exposureWarning", () => {
  const loopback = { host: "127.0.0.1", port: 9324 };
  const allInterfaces = { host: "0.0.0.0", port: 9324 };

  it.each([
    ["auth off on loopback produces no warning", "off", loopback, undefined],
    [
      "auth off on a public address warns that every queue is exposed",
      "off",
      allInterfaces,
      "every queue",
    ],
    ["auth all on loopback produces no warning", "all", loopback, undefined],
    [
      "auth all on a public address without TLS warns about plaintext keys",
      "all",
      allInterfaces,
      "plaintext",
    ],
  ] as const)("%s", (_what, auth, clientListen, part) => {
    const advice = exposureWarning({ auth, clientListen, clientTlsDirectory: undefined });
    if (part === undefined) expect(advice).toBeUndefined();
    else expect(advice).toContain(part);
  });
});

describe("peerExposureWarning", () => {
  const loopback = { host: "127.0.0.1", port: 9325 };
  const allInterfaces = { host: "0.0.0.0", port: 9325 };
  const config = {
    auth: "all",
    clientListen: allInterfaces,
    peerListen: allInterfaces,
    peerTlsDirectory: undefined,
    peerAuth: "off",
  } as const;

  it.each([
    [{}, "anyone who can reach the peer port"],
    [{ peerTlsDirectory: "/etc/tls" }, "still admits anyone"],
    [{ auth: "off", clientListen: loopback }, "anyone who can reach the peer port"],
    [{ auth: "off" }, undefined],
    [{ peerListen: loopback }, undefined],
    [{ peerTlsDirectory: "/etc/tls", peerAuth: undefined }, undefined],
  ] as const)("a node with %j gets the warning: %s", (changes, part) => {
    const advice = peerExposureWarning({ ...config, ...changes });
    expect(advice).toEqual(part && expect.stringContaining(part));
  });
});
