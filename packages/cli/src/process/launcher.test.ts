/** Tests how the variables of the standalone launcher are read. */
import { expect, test } from "vitest";
import { takeLauncherVariables } from "./launcher.ts";

test("without the launcher, the environment is unchanged", () => {
  expect(takeLauncherVariables({ NODE_OPTIONS: "-x" })).toEqual({ env: { NODE_OPTIONS: "-x" } });
});

test.each(["--require ./hook.cjs", "", undefined])(
  "NODE_OPTIONS of %j is restored for the user's commands, but not for nodes and edges",
  (options) => {
    const inherited = { _KQUEUEY_LAUNCHER: "bin/kqueuey", _KQUEUEY_NODE_OPTIONS: options };
    expect(takeLauncherVariables(inherited).env).toEqual({ NODE_OPTIONS: options });
    expect(inherited).toStrictEqual({});
  },
);

test.each([
  ["/usr/local/bin/kqueuey", "kqueuey"],
  ["/opt/kqueuey/bin/kqueuey", "/opt/kqueuey/bin/kqueuey"],
  ["./kqueuey", "./kqueuey"],
])("hints name the launcher at %s as %s", (path, name) => {
  const env = { _KQUEUEY_LAUNCHER: path, PATH: "/usr/local/bin:/usr/bin" };
  expect(takeLauncherVariables(env).launcher).toBe(name);
});
