/** Tests how a node starts its edges, and that the client port keeps its limits with them. */
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { loadConfig } from "../../src/config/load.ts";
import { createLogger } from "../../src/observe/log.ts";
import { type RunningServer, startServer } from "../../src/server.ts";

const CLI = new URL("../../../cli/", import.meta.url);
const VERSION = String(JSON.parse(readFileSync(new URL("package.json", CLI), "utf8")).version);

/** Starts a node with one edge, and collects its log output in `lines`. */
function start(
  lines: Record<string, unknown>[],
  version: string,
  more: Readonly<Record<string, string>> = {},
): Promise<RunningServer> {
  const storageDirectory = mkdtempSync(join(tmpdir(), "kqueuey-edges-"));
  onTestFinished(() => rmSync(storageDirectory, { recursive: true, force: true }));
  const addresses = { clientListen: "127.0.0.1:0", peerListen: "127.0.0.1:0" };
  const flags = { ...addresses, storageDirectory, walSegmentBytes: "16MiB", edges: "1", ...more };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const write = (line: string): number => lines.push(JSON.parse(line));
  const logger = createLogger({ level: "info", format: "json", fields: {}, write });
  const edgeProgram = fileURLToPath(new URL("bundle/edge.js", CLI));
  return startServer({ config, logger, version, edgeProgram });
}

test("an edge of another version is retried with backoff while the node serves its clients itself", async () => {
  const lines: Record<string, unknown>[] = [];
  await using node = await start(lines, "0.0.0");
  const why = expect.stringContaining("restart the node");
  await expect
    .poll(() => lines.filter(({ event }) => event === "edge.failed").slice(0, 2))
    .toMatchObject([100, 200].map((restartInMs) => ({ why, restartInMs })));
  expect(await (await fetch(`${node.clientUrl}/metrics`)).text()).toContain("\nkqueuey_edges 0\n");
});

test("the connections of an edge count against connectionsMax until they close", async () => {
  const lines: Record<string, unknown>[] = [];
  await using node = await start(lines, VERSION, { connectionsMax: "1" });
  await expect.poll(() => lines).toContainEqual(expect.objectContaining({ event: "edge.started" }));
  const open = (): Promise<Socket | undefined> =>
    new Promise((resolve) => {
      const socket = connect(Number(new URL(node.clientUrl).port), "127.0.0.1");
      socket.write("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n");
      socket.on("error", () => undefined).on("close", () => resolve(undefined));
      socket.on("data", (response) =>
        resolve(response.includes("Connection: close") ? undefined : socket),
      );
    });
  const first = await open();
  if (first === undefined) throw new Error("the first connection was refused");
  expect(await open()).toBeUndefined();
  expect(lines).toContainEqual(expect.objectContaining({ event: "connections.refused" }));
  await once(first.end(), "close");
  await expect.poll(async () => (await open())?.end()).toBeDefined();
});

test("a node whose client port is in use fails to start, and ends its edges", async () => {
  await using other = await start([], VERSION, { edges: "0" });
  const lines: Record<string, unknown>[] = [];
  const starting = start(lines, VERSION, { clientListen: new URL(other.clientUrl).host });
  await expect(starting).rejects.toThrow("is already in use");
  for (const { pid } of lines.filter(({ event }) => event === "edge.started")) {
    expect(() => process.kill(Number(pid), 0)).toThrow("ESRCH");
  }
});
