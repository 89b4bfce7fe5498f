/** Runs the code snippets of a Markdown page in this process. The test supplies the modules that a snippet imports. */
import { readFileSync } from "node:fs";
import ts from "typescript";

/** The modules that a snippet may import, by name. */
export type Modules = Readonly<Record<string, object>>;

/** Returns the `ts` code blocks of a Markdown file in order. */
export function snippetsOf(file: URL): string[] {
  const blocks = readFileSync(file, "utf8").matchAll(/^```ts\n([\s\S]*?)^```$/gm);
  return Array.from(blocks, ([, code = ""]) => code);
}

/** Runs a snippet to its end. It is not type-checked here; snippets.campaign.test.ts does that. */
export async function runSnippet(code: string, modules: Modules): Promise<void> {
  const { outputText } = ts.transpileModule(code, {
    compilerOptions: {
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.CommonJS,
      esModuleInterop: true,
    },
  });
  const load = (name: string): object => {
    const found = modules[name];
    if (found === undefined)
      throw new Error(
        `the snippet imports ${name}: add it to the modules that are passed to runSnippet`,
      );
    return found;
  };
  // Wrap the code in an async function, so that its top-level `await` works.
  const run: unknown = new Function(
    "require",
    "exports",
    `return (async () => {\n${outputText}\n})();`,
  );
  if (typeof run === "function") await run(load, {});
}
