/** A fixed sample of mutants that fast tests are known to kill. `--sample` checks that they are all still killed. */
import { type Mutant, mutantsOf } from "./mutate.ts";

/** Identifies a mutant by the text of its line, so that it stays valid when lines move. */
interface MutantReference {
  readonly file: string;
  /** The source line, trimmed. */
  readonly text: string;
  readonly found: string;
  readonly replacement: string;
}

/** The mutants of the fixed sample. */
export const SAMPLE_MUTANTS: readonly MutantReference[] = [
  {
    file: "packages/raft/src/match-records.ts",
    text: 'if (identity.boot < known.boot) return "stale";',
    found: "<",
    replacement: "<=",
  },
  {
    file: "packages/raft/src/unstable.ts",
    text: "this.#durableTo = Math.max(this.#durableTo, write.coversUpTo);",
    found: "this.#durableTo = Math.max(this.#durableTo, write.coversUpTo);",
    replacement: ";",
  },
  {
    file: "packages/replica/src/apply/consistency-checker.ts",
    text: 'if (role !== "voter") continue;',
    found: "!==",
    replacement: "===",
  },
  {
    file: "packages/storage/src/node/node-meta.ts",
    text: "return boot + between(random, 1, Math.min(Math.max(step, 1), 0xffff_ffff));",
    found: "+",
    replacement: "-",
  },
];

/** Resolves the sample against the current code. Throws if a line has changed; update the sample in that case. */
export function sampleOf(
  names: readonly MutantReference[],
  read: (file: string) => string,
): Mutant[] {
  return names.map((name) => {
    const source = read(name.file);
    const mutant = mutantsOf(name.file, source).find((each) =>
      matchesReference(each, source, name),
    );
    if (mutant === undefined) throw new Error(`${name.file} no longer has the line "${name.text}"`);
    return mutant;
  });
}

function matchesReference(mutant: Mutant, source: string, name: MutantReference): boolean {
  const { file, found, replacement, line } = mutant;
  if (name.file !== file || name.found !== found || name.replacement !== replacement) return false;
  return source.split("\n")[line - 1]?.trim() === name.text;
}
