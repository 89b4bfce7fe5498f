/**
 * Checks that gen/lease-thread.ts matches the renewal thread's source. Run it with `REWRITE=1` to regenerate that file.
 */
import { readFileSync, writeFileSync } from "node:fs";
import ts from "typescript";
import { expect, test } from "vitest";

test("the generated thread source equals renewal-thread-main.ts without its types", () => {
  const source = readFileSync(new URL("renewal-thread-main.ts", import.meta.url), "utf8");
  const { outputText } = ts.transpileModule(source, {
    compilerOptions: {
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.CommonJS,
      removeComments: true,
    },
  });
  const file = new URL("../gen/lease-thread.ts", import.meta.url);
  const lines = [
    "/** Generated from leases/renewal-thread-main.ts by running its test with `REWRITE=1`. Do not edit. */",
    `export const LEASE_THREAD: string = ${JSON.stringify(outputText)};`,
    "",
  ];
  if (process.env["REWRITE"] === "1") writeFileSync(file, lines.join("\n"));
  expect(readFileSync(file, "utf8")).toBe(lines.join("\n"));
});
