/**
 * Checks that gen/lease-thread.ts matches the renewal thread's source. Run it with `REWRITE=1` to regenerate that file.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { expect, test } from "vitest";

test("the generated thread source equals the bundle of renewal-thread-main.ts", () => {
  const { outputFiles } = buildSync({
    absWorkingDir: fileURLToPath(new URL(".", import.meta.url)),
    entryPoints: ["renewal-thread-main.ts"],
    bundle: true,
    platform: "node",
    target: "es2022",
    format: "cjs",
    minifyWhitespace: true,
    write: false,
  });
  const outputText = outputFiles[0]?.text;
  const file = new URL("../gen/lease-thread.ts", import.meta.url);
  const lines = [
    "/** Generated from leases/renewal-thread-main.ts by running its test with `REWRITE=1`. Do not edit. */",
    `export const LEASE_THREAD: string = ${JSON.stringify(outputText)};`,
    "",
  ];
  if (process.env["REWRITE"] === "1") writeFileSync(file, lines.join("\n"));
  expect(readFileSync(file, "utf8")).toBe(lines.join("\n"));
});
