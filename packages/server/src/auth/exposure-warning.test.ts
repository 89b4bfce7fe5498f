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
  it("warns only about a peer port that is neither on loopback nor protected by TLS", () => {
    const warning = (host: string, peerTlsDirectory?: string): string | undefined =>
      peerExposureWarning({ peerListen: { host, port: 9325 }, peerTlsDirectory });
    expect(warning("0.0.0.0")).toContain("--peer-tls-directory");
    expect([warning("127.0.0.1"), warning("0.0.0.0", "/etc/tls")]).toEqual([undefined, undefined]);
  });
});
