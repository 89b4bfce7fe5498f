/** Tests the retries of a joining node against a stubbed `fetch`. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "../config/load.ts";
import { joinCluster } from "./join.ts";

function emptyDirectory(): string {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-join-"));
  onTestFinished(() => {
    vi.unstubAllGlobals();
    vi.restoreAllMocks();
    fs.rmSync(directory, { recursive: true, force: true });
  });
  return directory;
}

test("a joining node retries after 429, 502 and 504 responses", async () => {
  const flags = {
    join: "http://balancer.example",
    token: "kqj_word",
    storageDirectory: emptyDirectory(),
  };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const responses = [429, 502, 504].map((status) => new Response("<h1>Later</h1>", { status }));
  const welcome = { clusterId: "orders", nodeId: 4, members: [] };
  vi.stubGlobal("fetch", async () => responses.shift() ?? Response.json(welcome));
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
  vi.stubGlobal("fetch", async (url: URL) => {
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
  const flags = { join, token: "kqj_word", storageDirectory };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  expect(await joinCluster(config)).toMatchObject({ clusterId: "orders", nodeId: 4 });
  const failure = await joinCluster({
    ...config,
    storageDirectory: path.join(storageDirectory, "b"),
    join: ["http://first.example", "http://third.example"],
  }).catch((error: unknown) => error);
  expect(String(failure)).toContain("could not join the cluster through http://third.example");
});
