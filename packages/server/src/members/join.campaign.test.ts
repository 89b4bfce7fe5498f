/** Tests the retries of a joining node against a stubbed `fetch`. */
import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import { LEVEL_MIN } from "@kqueuey/queue";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "../config/load.ts";
import { joinCluster } from "./join.ts";

const ANY_PORTS = { clientListen: "127.0.0.1:0", peerListen: "127.0.0.1:0" };

function emptyDirectory(): string {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-join-"));
  onTestFinished(() => {
    vi.unstubAllGlobals();
    vi.restoreAllMocks();
    fs.rmSync(directory, { recursive: true, force: true });
  });
  return directory;
}

/** Stubs a cluster that reports `level`, and answers join requests with `join`. */
function stubCluster(join: (url: URL) => Promise<Response>, level: number = LEVEL_MIN): void {
  vi.stubGlobal("fetch", async (url: URL, { method }: RequestInit) =>
    url.pathname === "/members" && method === "GET" ? Response.json({ level }) : join(url),
  );
}

test("a node does not ask to join a cluster below the lowest level that it serves", async () => {
  const join = vi.fn(async () => Response.json({ clusterId: "orders", nodeId: 4, members: [] }));
  stubCluster(join, LEVEL_MIN - 1);
  await expect(joinCluster(configWith({ join: "http://first.example" }))).rejects.toMatchObject({
    code: "CONFIG_INVALID",
    message: expect.stringContaining("kqueuey cluster upgrade"),
  });
  expect(join).not.toHaveBeenCalled();
});

test("a joining node retries after 429, 502 and 504 responses, and during an election", async () => {
  const flags = {
    join: "http://balancer.example",
    token: "kqj_word",
    storageDirectory: emptyDirectory(),
    ...ANY_PORTS,
  };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const responses = [429, 502, 504].map((status) => new Response("<h1>Later</h1>", { status }));
  for (const code of ["UNAVAILABLE", "OUTCOME_UNKNOWN"]) {
    responses.push(Response.json({ code, message: "no leader" }, { status: 503 }));
  }
  const welcome = { clusterId: "orders", nodeId: 4, members: [] };
  stubCluster(async () => responses.shift() ?? Response.json(welcome));
  expect(await joinCluster(config)).toMatchObject({ clusterId: "orders", nodeId: 4 });
});

test("a joining node tries the next address when the first one times out", async () => {
  const storageDirectory = emptyDirectory();
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const members = [
    { id: 1, peerAddress: "127.0.0.1:2" },
    { id: 4, peerAddress: "127.0.0.1:9325" },
  ];
  stubCluster(async (url: URL) => {
    if (url.host === "leader.example") {
      return Response.json({ clusterId: "orders", nodeId: 4, members });
    }
    if (url.host === "second.example") {
      return Response.json({ leader: "http://leader.example" }, { status: 421 });
    }
    nowMs += 60_000;
    throw new DOMException("The operation was aborted due to timeout", "TimeoutError");
  });
  const join = "http://first.example,http://second.example";
  const flags = { join, token: "kqj_word", storageDirectory, ...ANY_PORTS };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  expect(await joinCluster(config)).toMatchObject({ clusterId: "orders", nodeId: 4 });
  const failure = await joinCluster({
    ...config,
    storageDirectory: path.join(storageDirectory, "b"),
    join: ["http://first.example", "http://third.example"],
  }).catch((error: unknown) => error);
  expect(String(failure)).toContain("could not join the cluster through http://third.example");
});

function configWith(changes: Readonly<Record<string, string>>) {
  const flags = { token: "kqj_word", storageDirectory: emptyDirectory(), ...ANY_PORTS, ...changes };
  return loadConfig({ flags, env: {}, readFile: () => "" }).config;
}

test("a node with an occupied port or a missing certificate does not ask to join", async () => {
  const other = net.createServer();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void other.close());
  const address = other.address();
  const clientListen = `127.0.0.1:${typeof address === "object" ? address?.port : 0}`;
  const fetch = vi.fn();
  vi.stubGlobal("fetch", fetch);
  const join = "http://first.example";
  await expect(joinCluster(configWith({ join, clientListen }))).rejects.toThrow("is in use");
  const peerTlsDirectory = emptyDirectory();
  await expect(joinCluster(configWith({ join, peerTlsDirectory }))).rejects.toThrow("tls.crt");
  expect(fetch).not.toHaveBeenCalled();
});

test("a token without a join address does not bootstrap a new cluster", async () => {
  await expect(joinCluster(configWith({}))).rejects.toThrow("join is required with token");
});

test("a joining node does not follow https to http, and gives up on an untrusted certificate", async () => {
  const cause = Object.assign(new Error("self-signed"), { code: "SELF_SIGNED_CERT_IN_CHAIN" });
  const origins: string[] = [];
  stubCluster(async (url: URL) => {
    if (origins.push(url.origin) > 1) throw new TypeError("fetch failed", { cause });
    return Response.json({ leader: "http://leader.example" }, { status: 421 });
  });
  const join = "https://first.example";
  await expect(joinCluster(configWith({ join }))).rejects.toThrow("TLS certificate failed");
  expect(origins).toEqual([join, join]);
});

test("a rejected token or setting is a configuration error", async () => {
  stubCluster(async () => Response.json({ message: "it has expired" }, { status: 403 }));
  await expect(joinCluster(configWith({ join: "http://first.example" }))).rejects.toMatchObject({
    code: "CONFIG_INVALID",
    message: expect.stringContaining("it has expired"),
  });
});
