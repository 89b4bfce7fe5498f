/**
 * Combines many planted bugs into one program, in which a global variable selects the active bug. The technique is
 * known as mutant schemata. A new bundle spends most of its first runs in V8's compiler, and the bugs of one bundle
 * share that cost.
 *
 * Each patched function gets one copy of its body for each bug. A bug that changes anything outside of function bodies,
 * such as a constant or an import, cannot be combined.
 */
import ts from "typescript";
import type { Bug } from "./bug.ts";
import { patchedSources, type Sources, sourceOf } from "./bundle.ts";
import { ACTIVE_BUG } from "./trial-messages.ts";

/** The source files of the combined program, and the names of the bugs that they contain. */
export interface Schemata {
  readonly sources: Sources;
  readonly bugs: ReadonlySet<string>;
}

/** A source file in pieces. The odd indices hold the bodies of its outermost functions, each as a block. */
type Pieces = readonly string[];

/** Combines all bugs that change only function bodies. Throws `StalePatch` if a patch does not apply. */
export async function combineBugs(candidates: readonly Bug[]): Promise<Schemata> {
  const files = new Map<string, { original: Pieces; combined: string[] }>();
  const bugs = new Set<string>();
  for (const bug of candidates) {
    const changes = [];
    for (const [file, patched] of await patchedSources(bug.patches)) {
      const original = files.get(file)?.original ?? splitAtBodies(await sourceOf(file));
      const combined = files.get(file)?.combined ?? [...original];
      files.set(file, { original, combined });
      for (const [at, text] of splitAtBodies(patched).entries()) {
        if (text !== original[at]) changes.push({ combined, at, text });
      }
    }
    if (changes.some(({ at }) => at % 2 === 0)) continue;
    bugs.add(bug.name);
    const isActive = `globalThis.${ACTIVE_BUG} === ${JSON.stringify(bug.name)}`;
    for (const { combined, at, text } of changes) {
      combined[at] = `{ if (${isActive}) ${text} else ${combined[at]} }`;
    }
  }
  const sources = new Map([...files].map(([file, { combined }]) => [file, combined.join("")]));
  return { sources, bugs };
}

function splitAtBodies(source: string): Pieces {
  const file = ts.createSourceFile("source.ts", source, ts.ScriptTarget.Latest);
  const pieces: string[] = [];
  let end = 0;
  const visit = (node: ts.Node): void => {
    const body = ts.isFunctionLike(node) && "body" in node ? node.body : undefined;
    if (body === undefined) {
      node.forEachChild(visit);
      return;
    }
    const text = body.getText(file);
    pieces.push(source.slice(end, body.getStart(file)));
    pieces.push(ts.isBlock(body) ? text : `{ return ${text}; }`);
    end = body.end;
  };
  visit(file);
  return [...pieces, source.slice(end)];
}
