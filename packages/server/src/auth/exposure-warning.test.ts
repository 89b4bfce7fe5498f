/** Tests which combinations of authentication mode and listen address produce an exposure warning. */
import { describe, expect, it } from "vitest";
import { adviceOnOpenDoors } from "./exposure-warning.ts";

describe("a node that starts", () => {
  const here = { host: "127.0.0.1", port: 9324 };
  const everywhere = { host: "0.0.0.0", port: 9324 };

  it.each([
    ["says nothing without signatures on loopback", "off", here, undefined],
    ["warns without signatures elsewhere", "off", everywhere, "every queue"],
    ["warns with signatures elsewhere", "keys", everywhere, "the native API"],
    ["warns with signatures on loopback, for the proxy before it", "keys", here, "the native API"],
    ["says nothing with keys for everything on loopback", "all", here, undefined],
    ["warns of keys in clear text elsewhere", "all", everywhere, "clear text"],
  ] as const)("%s", (_what, auth, clientListen, part) => {
    const advice = adviceOnOpenDoors({ auth, clientListen, clientTlsDirectory: undefined });
    if (part === undefined) expect(advice).toBeUndefined();
    else expect(advice).toContain(part);
  });
});
