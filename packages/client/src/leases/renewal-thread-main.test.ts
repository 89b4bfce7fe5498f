/**
 * Checks that gen/lease-thread.ts matches the renewal thread's source. Run it with `REWRITE=1` to regenerate that file.
 */
import { readFileSync, writeFileSync } from "node:fs";
import ts from "typescript";
import { expect, test } from "vitest";

test("the generated thread source equals renewal-thread-main.ts without its types", () => {
  const source = readFileSync(new URL("lease-thread-worker.ts", import.meta.url), "utf8");
  const { outputText } = ts.transpileModule(source, {
    compilerOptions: {
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.CommonJS,
      removeComments: true,
    },
  });
  const file = new URL("gen/lease-thread.ts", import.meta.url);
  const lines = [
    "/** Made of lease-thread-worker.ts by `REWRITE=1 npx vitest run packages/client/src/leases/renewal-thread-main.test.ts`. */",
    `export const LEASE_THREAD: string = ${JSON.stringify(outputText)};`,
    "",
  ];
  if (process.env["REWRITE"] === "1") writeFileSync(file, lines.join("\n"));
  expect(readFileSync(file, "utf8")).toBe(lines.join("\n"));
});
