/** Tests the expansion of `~` in configured paths. */
import { expect, test } from "vitest";
import { expandHome } from "./home-path.ts";
import { loadConfig } from "./load.ts";

const env = { HOME: "/srv/kqueuey" };

test("a leading ~ is expanded in the path of the configuration file and in the paths that it sets", () => {
  const files = new Map([
    ["/srv/kqueuey/k.yaml", "storageDirectory: ~/data\nsealingKeyFile: ~/seal\nzone: a"],
  ]);
  const readFile = (path: string): string => files.get(path) ?? "";
  expect(loadConfig({ flags: { config: "~/k.yaml" }, env, readFile }).config).toMatchObject({
    storageDirectory: "/srv/kqueuey/data",
    sealingKeyFile: "/srv/kqueuey/seal",
  });
});

test("a data directory that an earlier version created under a literal ~ stays in use", () => {
  expect(expandHome("~/data", env, (path) => path === "~/data")).toBe("~/data");
});

test.each(["~ada/data", "./~/data", "/srv/~", "~data"])("the path %s is not expanded", (path) => {
  expect(expandHome(path, env, () => false)).toBe(path);
});
