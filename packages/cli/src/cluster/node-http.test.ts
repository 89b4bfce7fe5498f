/** Tests which addresses the administration commands use, and what they send there. */
import { CLUSTER_HEADER, NODE_HEADER } from "@kqueuey/contract";
import { afterEach, expect, test, vi } from "vitest";
import { setUp } from "../testing/command-line.ts";

afterEach(() => vi.unstubAllGlobals());

/** Runs a command against an endpoint and a leader at http://leader. Returns the requests that it sent as well. */
async function run(line: string, respond: (url: URL) => Response) {
  const requests: string[] = [];
  vi.stubGlobal("fetch", async (url: URL, init: RequestInit) => {
    requests.push(`${url.origin} ${new Headers(init.headers).get(CLUSTER_HEADER) ?? ""}`.trim());
    return respond(url);
  });
  const t = setUp();
  t.spy.stubStatus([{ clientUrl: "http://leader" }], { identity: "prod" });
  return { ...(await t.run(...line.split(" "))), requests };
}

const forwarded = (): Response => Response.json({}, { headers: { [NODE_HEADER]: "1" } });
const misdirected = (): Response => Response.json({}, { status: 421 });

test.each(["cluster nodes", "cluster drain 1", "cluster lost", "doctor"])(
  "%s needs only its endpoint, and does not leave https for the leader's http address",
  async (line) => {
    const result = await run(`${line} -e https://proxy:443`, forwarded);
    expect(result).toMatchObject({ code: 0, requests: ["https://proxy"] });
  },
);

test("if the endpoint cannot forward, the request goes to the leader and names the cluster", async () => {
  const result = await run("cluster drain 1 -e http://old:80", ({ hostname }) =>
    hostname === "old" ? misdirected() : Response.json({}),
  );
  expect(result).toMatchObject({ code: 0, requests: ["http://old", "http://leader prod"] });
});

test("if an https endpoint cannot forward, the command fails instead of using http", async () => {
  const { code, err, requests } = await run("cluster lost -e https://old:443", () =>
    Response.json({}),
  );
  expect({ code, requests }).toEqual({ code: 4, requests: ["https://old"] });
  expect(err).toContain("does not use https");
});
