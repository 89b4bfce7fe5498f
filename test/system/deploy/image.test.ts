/** Checks what the container image runs, without a container runtime: its version of Node, and its health check. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { prepareCluster, startCluster } from "../harness/fixture.ts";
import { certificates } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { IMAGE_NODE, TOOLS } from "../tools/catalogue.ts";
import { run } from "../tools/run.ts";

const DOCKERFILE = readFileSync(
  new URL("../../../deploy/docker/Dockerfile", import.meta.url),
  "utf8",
);

test("a node writes nothing but JSON log lines on the image's version of Node", async ({
  skip,
}) => {
  expect(DOCKERFILE).toContain(`FROM node:${Number.parseInt(IMAGE_NODE.version, 10)}-slim`);
  const node = join(
    requireTool(TOOLS.imageNode, skip),
    "node_modules",
    IMAGE_NODE.name,
    "bin",
    "node",
  );
  const cluster = await prepareCluster({ nodes: 1, flags: ["--log-format", "json"] });
  // The shell drops the harness's own Node binary from the command.
  const program = cluster.start(1, {}, ["sh", "-c", 'shift; exec "$0" "$@"', node]);
  await cluster.leader();
  program.signal("SIGTERM");
  expect((await program.ended()).code).toBe(0);
  expect(program.output.split("\n").filter((line) => !/^(\{|$)/.test(line))).toEqual([]);
});

test.for(["http", "https"])(
  "the health check passes only while a node serves %s",
  async (scheme) => {
    const tls = scheme === "https" ? { certificates: await certificates() } : {};
    const cluster = await startCluster({ nodes: 1, ...tls });
    const script = /^HEALTHCHECK .*"-e", "(.*)"\]$/m.exec(DOCKERFILE)?.[1] ?? "";
    const env = { KQUEUEY_CLIENT_LISTEN: `0.0.0.0:${cluster.node(1).clientPort}` };
    const check = () => run(process.execPath, ["-e", script], { env });
    expect(await check()).toEqual({ ok: true, output: "" });
    await cluster.kill(1);
    expect(await check()).toEqual({ ok: false, output: "" });
  },
);
