/**
 * Converts a YAML document to texts, lists and maps, and resolves its aliases and merge keys. Each node is converted
 * once and shared by its aliases, so the time is linear in the size of the file and of what its aliases stand for.
 */
import { isAlias, isMap, isNode, isScalar, isSeq, type Node, type YAMLMap } from "yaml";

/** The maximum size that aliases may add to a file. */
const ALIASED_BYTES_MAX = 64 * 1_048_576;
/** The size that each key and value has in addition to its text. */
const NODE_BYTES = 32;
const NO_VALUE = /^(~|null|off|false)$/i;
/** A number with leading zeros is left out, because it is more likely a code, such as 007. */
const LITERAL = /^(~|null|true|false|-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?)$/i;

/** An unquoted scalar that is text for most keys, but has another meaning for some. */
class Unquoted {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** An unquoted word such as `null` or `off`. Its key decides whether it is text or stands for no value. */
export class NoValueWord extends Unquoted {}

/** Returns the text of an unquoted scalar, and any other value as it is. */
export function asText<T>(value: T | NoValueWord): T | string {
  return value instanceof Unquoted ? value.text : value;
}

/** Returns a value as JSON text, in which unquoted numbers, `true`, `false` and `null` have their own types. */
export function asJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(asJson).join(",")}]`;
  if (value instanceof Map) {
    const members = [...value].map(
      ([key, each]: [unknown, unknown]) => `${asJson(key)}:${asJson(each)}`,
    );
    return `{${members.join(",")}}`;
  }
  if (!(value instanceof Unquoted && LITERAL.test(value.text)))
    return JSON.stringify(asText(value));
  return value.text === "~" ? "null" : value.text.toLowerCase();
}

/** Converts the nodes of one document. */
export class YamlValues {
  /** The first problem, with its offset in the file. The values are incomplete if there is one. */
  problem: { readonly offset: number | undefined; readonly text: string } | undefined;
  /** An anchor has no value while its own node is being converted. */
  readonly #anchors = new Map<
    string,
    { readonly value: unknown; readonly bytes: number } | undefined
  >();
  #bytes = 0;
  #aliasedBytes = 0;

  convert(node: unknown): unknown {
    if (!isNode(node) || this.problem !== undefined) return null;
    if (isAlias(node)) return this.#resolve(node, node.source);
    const { anchor } = node;
    if (anchor === undefined) return this.#valueOf(node);
    this.#anchors.set(anchor, undefined);
    const before = this.#bytes;
    const value = this.#valueOf(node);
    // An anchor of the same name within the node is later in the file, and therefore stays.
    this.#anchors.set(anchor, this.#anchors.get(anchor) ?? { value, bytes: this.#bytes - before });
    return value;
  }

  #resolve(alias: Node, name: string): unknown {
    if (!this.#anchors.has(name))
      return this.#fail(
        alias,
        `the alias *${name} has no anchor &${name} above it; put the value in quotes if it is text`,
      );
    const anchored = this.#anchors.get(name);
    if (anchored === undefined)
      return this.#fail(alias, `the alias *${name} is inside the value that it stands for`);
    this.#bytes += anchored.bytes;
    this.#aliasedBytes += anchored.bytes;
    if (this.#aliasedBytes <= ALIASED_BYTES_MAX) return anchored.value;
    return this.#fail(
      alias,
      `the aliases up to here stand for more than ${ALIASED_BYTES_MAX} bytes: split the file`,
    );
  }

  #valueOf(node: Node): unknown {
    this.#bytes += NODE_BYTES;
    if (isMap(node)) return this.#mapOf(node);
    if (isSeq(node)) return node.items.map((item) => this.convert(item));
    if (!isScalar(node) || typeof node.value !== "string") return null;
    this.#bytes += node.value.length;
    if (node.type !== "PLAIN" || node.tag !== undefined) return node.value;
    if (NO_VALUE.test(node.value)) return new NoValueWord(node.value);
    return LITERAL.test(node.value) ? new Unquoted(node.value) : node.value;
  }

  #mapOf({ items }: YAMLMap): ReadonlyMap<unknown, unknown> {
    const map = new Map<unknown, unknown>();
    for (const { key, value } of items) {
      if (isScalar(key) && typeof key.value === "symbol")
        this.#merge(map, key, this.convert(value));
      else map.set(asText(this.convert(key)), this.convert(value));
    }
    return map;
  }

  /** A mapping's own keys take precedence over merged ones, and earlier sources over later ones. */
  #merge(map: Map<unknown, unknown>, mergeKey: Node, sources: unknown): void {
    for (const source of [sources].flat()) {
      if (typeof source === "string" && source.includes("\u00a0"))
        this.#fail(
          mergeKey,
          "the value that << merges has a non-breaking space: use an ordinary one",
        );
      else if (!(source instanceof Map))
        this.#fail(mergeKey, "<< must be followed by a mapping or its alias, as in <<: *defaults");
      else for (const [key, value] of source) if (!map.has(key)) map.set(key, value);
    }
  }

  #fail({ range }: Node, text: string): null {
    this.problem ??= { offset: range?.[0], text };
    return null;
  }
}
