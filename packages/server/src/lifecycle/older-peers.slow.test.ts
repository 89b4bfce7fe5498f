/** Tests the check for older peers with which a node starts on data that needs a migration. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { incarnation, nodeId } from "@kqueuey/base";
import { LEVEL_MIN } from "@kqueuey/queue";
import { expect, onTestFinished, test, vi } from "vitest";
import { transportDefaults, transportEventDefaults } from "../../test/default-deps.ts";
import { freePort } from "../../test/free-port.ts";
import { clusterIdBytes } from "../config/cluster-id.ts";
import { loadConfig } from "../config/load.ts";
import { createLogger } from "../observe/log.ts";
import { startServer } from "../server.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { Transport } from "../transport/transport.ts";
import { checkPeerReleases } from "./older-peers.ts";

const host = "127.0.0.1";
const OLD = LEVEL_MIN - 1;

/** Returns the frames that a node of this level sends to a peer that has just connected. */
function greetingOf(pinnedLevel: number): readonly Uint8Array[] {
  const cluster = new MemoryCluster({ nodes: 2, pinnedLevel });
  cluster.crash(cluster.node);
  cluster.restart(cluster.node);
  const onFrame = vi.spyOn(cluster.node.engine, "onFrame").mockReturnValue(undefined);
  cluster.advance(1_000);
  return onFrame.mock.calls.map(([, , frame]) => frame);
}

/** Prepares node 1 with data of one level, and a peer of another level that `dial` starts. */
async function setUp(levels: { readonly data: number; readonly peer: number }) {
  const storageDirectory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-older-"));
  const meta = new MemoryCluster({ pinnedLevel: levels.data }).node.disk.contents("node.meta");
  fs.writeFileSync(path.join(storageDirectory, "node.meta"), meta);
  const port = await freePort();
  const flags = { storageDirectory, peerListen: `${host}:${port}`, clientListen: `${host}:0` };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const frames = greetingOf(levels.peer);
  const greet = vi.fn(() => {
    for (const frame of frames) peer.send(nodeId(1), "main", [frame]);
  });
  const peer: Transport = new Transport(
    {
      ...transportDefaults(),
      id: nodeId(2),
      clusterId: clusterIdBytes(config),
      listen: { host, port: 0 },
      peers: [{ id: nodeId(1), host, port }],
      frameBytesMax: 65_536,
      promptBytesMax: 65_536,
      deferrableBytesMax: 65_536,
      silentAfterMs: 60_000,
      nonce: 1,
      incarnation: () => incarnation(1),
    },
    { ...transportEventDefaults(), onPeerUp: greet },
  );
  onTestFinished(async () => {
    await peer.close();
    fs.rmSync(storageDirectory, { recursive: true });
  });
  return { config, greet, dial: () => peer.open() };
}

test("a node with old data stops beside an older peer, and leaves its directory untouched", async () => {
  const { config, dial } = await setUp({ data: OLD, peer: OLD });
  const { storageDirectory } = config;
  const state = () => [
    fs.statSync(storageDirectory).mtimeMs,
    fs.readFileSync(path.join(storageDirectory, "node.meta")),
  ];
  const before = state();
  const logger = createLogger({ level: "silent", format: "json", fields: {} });
  await expect(Promise.all([startServer({ config, logger }), dial()])).rejects.toMatchObject({
    code: "CONFIG_INVALID",
    message: expect.stringMatching(/node 2 .*stop all nodes.*kqueuey cluster upgrade/),
  });
  expect(state()).toEqual(before);
});

test("a node with old data continues beside a peer of the current level", async () => {
  const { config, greet, dial } = await setUp({ data: OLD, peer: LEVEL_MIN });
  await Promise.all([checkPeerReleases(config, undefined), dial()]);
  expect(greet).toHaveBeenCalled();
});

test("a node with current data does not wait for its peers", async () => {
  const { config, greet, dial } = await setUp({ data: LEVEL_MIN, peer: OLD });
  await Promise.all([checkPeerReleases(config, undefined), dial()]);
  expect(greet).not.toHaveBeenCalled();
});
