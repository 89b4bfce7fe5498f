/** Bundles the types of a public entry point into one file that depends on no other types, not even Node's. */
import { join } from "node:path";
import { generateDtsBundle } from "dts-bundle-generator";
import { ROOT } from "../bootstrap.mjs";

/**
 * Declares the few globals that the public types use and a user's `lib` may lack: TypeScript 5.0 has no
 * `AsyncDisposable`, and only the DOM and Node types have `AbortSignal`, `URL` and `Response`. Where they exist, these
 * declarations merge with them.
 */
const AMBIENT = `
declare global {
	interface SymbolConstructor {
		readonly asyncDispose: unique symbol;
	}
	interface AsyncDisposable {
		[Symbol.asyncDispose](): PromiseLike<void>;
	}
	interface AbortSignal {
		readonly aborted: boolean;
		readonly reason: any;
		throwIfAborted(): void;
	}
	interface URL {}
	interface Response {}
}
`;

/** Returns the text of one .d.ts file for each entry. Entries are compiled .d.ts paths from the repository root. */
export function bundleTypes(entries: readonly string[]): string[] {
  const texts = generateDtsBundle(
    entries.map((path) => ({
      filePath: join(ROOT, path),
      output: { noBanner: true, exportReferencedTypes: false },
    })),
    { preferredConfigPath: join(ROOT, "scripts", "release", "tsconfig.json") },
  );
  return texts.map((text) => `${text.trimEnd()}\n${AMBIENT}`);
}
