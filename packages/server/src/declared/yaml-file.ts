/**
 * Parses a YAML file and remembers the line of every key, so that later checks can name it.
 *
 * Every scalar is read as text, and every mapping as a `Map`. YAML's own typing would turn a queue named `007` into the
 * number 7 and a body of `1.10` into 1.1, and a plain object could not hold a queue named `__proto__`.
 */
import {
  type Document,
  isMap,
  isScalar,
  LineCounter,
  type Pair,
  parseDocument,
  visit,
  type YAMLError,
  type YAMLMap,
} from "yaml";
import { YamlValues } from "./yaml-values.ts";

/** The keys that lead from the top of a file to a value. */
export type KeyPath = readonly PropertyKey[];

/** A mistake in a file. */
export interface FileProblem {
  readonly line: number;
  readonly text: string;
}

/** Records a problem with the value at `path`. */
export type Report = (path: KeyPath, text: string) => void;

/** The content of a YAML file. */
export interface YamlFile {
  readonly content: unknown;
  /** Returns the line of the last key of `path` that the file has. */
  lineOf(path: KeyPath): number;
}

const NON_BREAKING_SPACE = "this line has a non-breaking space: use an ordinary one";

/** Parses the text, or returns its first syntax error. Later errors are usually consequences of the first. */
export function parseYamlFile(text: string): YamlFile | FileProblem {
  const hasTabs = /^\t/m.test(text) && !/^\t* +[^\s#]/m.test(text);
  // YAML forbids tabs as indentation, but their meaning is clear if no line is indented with spaces.
  const source = hasTabs ? text.replace(/^\t+/gm, (tabs) => " ".repeat(tabs.length)) : text;
  const lineCounter = new LineCounter();
  const document = parseDocument(source, {
    lineCounter,
    schema: "failsafe",
    merge: true,
    prettyErrors: false,
    // The parser's own check takes quadratic time, and does not name the key.
    uniqueKeys: false,
  });
  const lineAt = (offset = 0): number => lineCounter.linePos(offset).line;
  const [error] = [...document.errors, ...document.warnings];
  if (error !== undefined) {
    const line = lineAt(error.pos[0]);
    return { line, text: describeSyntaxError(error, source.split("\n")[line - 1] ?? "") };
  }
  const keys = new KeyIndex(document, lineAt);
  if (keys.problem !== undefined) return keys.problem;
  if (hasTabs) restoreTabs(document);
  const values = new YamlValues();
  const content = values.convert(document.contents);
  const { problem } = values;
  if (problem === undefined) return { content, lineOf: (path) => keys.lineOf(path) };
  return { line: lineAt(problem.offset), text: problem.text };
}

function describeSyntaxError({ code, message }: YAMLError, line: string): string {
  if (code === "TAB_AS_INDENT") {
    return "this line is indented with a tab, but others with spaces: use spaces throughout";
  }
  if (code === "MULTIPLE_DOCS") return "a second YAML document starts here: merge the two";
  if (/:\s+[*@][^\w\s]|:\s+[*@]\s|:\s+@/.test(line)) {
    return 'a value that starts with * or @ must be in quotes, as in cron: "*/5 * * * *"';
  }
  if (line.includes("\u00a0")) return NON_BREAKING_SPACE;
  if (line.startsWith("```")) return "this line is a Markdown code fence: remove it";
  return `invalid YAML: ${message}`;
}

/** Undoes the replacement of tabs in multi-line values, where indentation beyond the first line's is content. */
function restoreTabs(document: Document): void {
  visit(document, {
    Scalar: (_, node) => {
      if (node.type?.startsWith("BLOCK_") !== true || typeof node.value !== "string") return;
      node.value = node.value.replace(/^ +/gm, (spaces) => "\t".repeat(spaces.length));
    },
  });
}

/** The keys of every mapping of a document. Building it finds repeated keys. */
class KeyIndex {
  problem: FileProblem | undefined;
  readonly #document: Document;
  readonly #lineAt: (offset?: number) => number;
  readonly #pairs = new Map<YAMLMap, Map<unknown, Pair>>();

  constructor(document: Document, lineAt: (offset?: number) => number) {
    this.#document = document;
    this.#lineAt = lineAt;
    visit(document, { Map: (_, map) => this.#add(map) });
  }

  lineOf(path: KeyPath): number {
    let node: unknown = this.#document.contents;
    let line = isMap(node) ? this.#lineAt(node.range?.[0]) : 1;
    for (const key of path) {
      const pair = isMap(node) ? this.#pairs.get(node)?.get(key) : undefined;
      if (pair === undefined) break;
      line = this.#lineOfPair(pair);
      node = pair.value;
    }
    return line;
  }

  #add(map: YAMLMap): void {
    const pairs = new Map<unknown, Pair>();
    this.#pairs.set(map, pairs);
    for (const pair of map.items) {
      const line = this.#lineOfPair(pair);
      const key = isScalar(pair.key) ? pair.key.value : undefined;
      const earlier = pairs.get(key);
      if (typeof key === "symbol") continue;
      if (typeof key !== "string") {
        const text = "a key must be plain text; put a value that starts with { in quotes";
        this.problem ??= { line: this.#lineAt(map.range?.[0]), text };
      } else if (earlier !== undefined) {
        const text = `${key} appears twice; the first is on line ${this.#lineOfPair(earlier)}`;
        this.problem ??= { line, text };
      } else pairs.set(key, pair);
    }
  }

  #lineOfPair({ key }: Pair): number {
    return this.#lineAt(isScalar(key) ? key.range?.[0] : undefined);
  }
}
