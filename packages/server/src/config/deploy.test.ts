/** Checks that the shipped Docker, Helm and systemd files use only existing configuration keys. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { z } from "zod";
import { loadConfig } from "./load.ts";
import { describeConfig } from "./print.ts";

const DEPLOY = fileURLToPath(new URL("../../../../deploy/", import.meta.url));

test("every KQUEUEY_ variable under deploy/ is a configuration key", () => {
  const files = readdirSync(DEPLOY, { recursive: true, encoding: "utf8" })
    .map((name) => join(DEPLOY, name))
    .filter((path) => statSync(path).isFile());
  const named = files.flatMap((path) => readFileSync(path, "utf8").match(/KQUEUEY_[A-Z_]+/g) ?? []);
  const known = new Set(describeConfig().match(/KQUEUEY_[A-Z_]+/g)).add("KQUEUEY_CONFIG");
  expect(named.length).toBeGreaterThan(10);
  expect([...new Set(named)].filter((name) => !known.has(name))).toEqual([]);
});

test("the environment of each node in the Compose file is a valid configuration", () => {
  const text = readFileSync(join(DEPLOY, "docker/compose.yaml"), "utf8");
  const environment = z.record(z.string(), z.coerce.string());
  const { services } = z
    .object({ services: z.record(z.string(), z.object({ environment })) })
    .parse(parse(text, { merge: true }));
  const loaded = Object.values(services).map(({ environment: env }) =>
    loadConfig({
      flags: {},
      env,
      readFile: (path) => {
        throw new Error(`no file ${path}`);
      },
    }),
  );
  expect(loaded.map(({ config }) => [config.clusterId, config.nodeId])).toEqual([
    ["kqueuey", 1],
    ["kqueuey", 2],
    ["kqueuey", 3],
  ]);
});
