/** Tests which addresses `kqueuey doctor` uses, and what it sends there. */
import { CLUSTER_HEADER, NODE_HEADER } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { PASSED } from "../testing/http-node.ts";

afterEach(() => vi.unstubAllGlobals());

/** Runs the command while http://leader reports `identity`. Returns the addresses that received the access key. */
async function run(endpoint: string, identity: string) {
  const authorized = new Set<string>();
  vi.stubGlobal("fetch", async (url: URL, init: RequestInit) => {
    if (new Headers(init.headers).has("authorization")) authorized.add(url.origin);
    return Response.json(
      { findings: [PASSED], diagnoses: [] },
      { headers: { [NODE_HEADER]: "1", [CLUSTER_HEADER]: identity } },
    );
  });
  const t = setUp({ env: { KQUEUEY_ACCESS_KEY: `admin:${"s".repeat(40)}` } });
  t.spy.stubStatus([{ clientUrl: "http://leader" }], { identity: "prod" });
  return { ...(await t.run("doctor", "-e", endpoint)), authorized: [...authorized] };
}

test.each([
  ["leads to the cluster", "http://proxy:80", "prod", ["http://leader", "http://proxy"]],
  ["leads to another cluster", "http://proxy:80", "staging", ["http://proxy"]],
  ["does not use https", "https://proxy:443", "prod", ["https://proxy"]],
])(
  "when the advertised address %s, doctor sends its key only to safe addresses",
  async (...row) => {
    const [, endpoint, identity, expected] = row;
    expect(await run(endpoint, identity)).toMatchObject({ code: 0, authorized: expected });
  },
);
