/** Type-checks every TypeScript snippet in this package's doc comments, its README and the guides. */
import { readdirSync, readFileSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { expect, test } from "vitest";

const source = fileURLToPath(new URL(".", import.meta.url));

/** Returns the snippets, each under a virtual file name in the source folder. */
function findSnippets(): Map<string, string> {
  const snippets = new Map<string, string>();
  for (const file of readdirSync(source, { recursive: true, encoding: "utf8" })) {
    if (!file.endsWith(".ts") || file.endsWith(".test.ts")) continue;
    const text = readFileSync(`${source}${file}`, "utf8");
    for (const [, block = ""] of text.matchAll(/^ \* ```ts\n((?: \*.*\n)*?) \* ```$/gm)) {
      const code = block.replace(/^ \* ?/gm, "");
      snippets.set(`${source}snippet-${snippets.size + 1}-of-${file.replaceAll("/", "-")}`, code);
    }
  }
  const pages = ["guides", "migrate"].flatMap((name) => {
    const folder = `${source}../../../docs/${name}/`;
    return readdirSync(folder).map((page) => `${folder}${page}`);
  });
  const reference = `${source}../../../docs/specification/workers.md`;
  for (const page of [`${source}../README.md`, reference, ...pages]) {
    const name = basename(page, ".md").toLowerCase();
    for (const [, code = ""] of readFileSync(page, "utf8").matchAll(/^```ts\n([\s\S]*?)^```$/gm)) {
      snippets.set(`${source}snippet-${snippets.size + 1}-of-${name}.ts`, code);
    }
  }
  return snippets;
}

function compile(snippets: ReadonlyMap<string, string>): string[] {
  const options: ts.CompilerOptions = {
    target: ts.ScriptTarget.ES2023,
    lib: ["lib.es2023.d.ts", "lib.esnext.disposable.d.ts"],
    types: ["node"],
    module: ts.ModuleKind.NodeNext,
    moduleDetection: ts.ModuleDetectionKind.Force,
    customConditions: ["dev"],
    allowImportingTsExtensions: true,
    strict: true,
    skipLibCheck: true,
    noEmit: true,
  };
  const host = ts.createCompilerHost(options);
  const { readFile, fileExists, getSourceFile } = host;
  host.readFile = (name) => snippets.get(name) ?? readFile(name);
  host.fileExists = (name) => snippets.has(name) || fileExists(name);
  host.getSourceFile = (name, languageVersion, ...rest) => {
    const code = snippets.get(name);
    if (code === undefined) return getSourceFile(name, languageVersion, ...rest);
    return ts.createSourceFile(name, code, languageVersion);
  };
  const program = ts.createProgram([...snippets.keys()], options, host);
  // Check only the snippets. The modules that they import have their own type check.
  const files = [...snippets.keys()].flatMap((name) => program.getSourceFile(name) ?? []);
  const diagnostics = files.flatMap((file) => ts.getPreEmitDiagnostics(program, file));
  return diagnostics.map(({ messageText, file }) => {
    const where = file?.fileName.replace(source, "") ?? "";
    return `${where}: ${ts.flattenDiagnosticMessageText(messageText, " ")}`;
  });
}

test("all snippets compile, and an incorrect snippet is detected", () => {
  const snippets = findSnippets();
  expect(snippets.size).toBeGreaterThanOrEqual(6);
  const wrong =
    'import { createClient } from "@kqueuey/client";\ncreateClient({ endpoint: "x" });\n';
  // Compile both in one program, because loading the types takes most of the time.
  const findings = compile(new Map([...snippets, [`${source}snippet-wrong.ts`, wrong]]));
  expect(findings.filter((finding) => !finding.startsWith("snippet-wrong.ts"))).toEqual([]);
  expect(findings.length).toBeGreaterThan(0);
});
