/**
 * Reads the model of an AWS service from the type declarations of the installed JavaScript SDK. AWS states nearly all
 * limits, and the names of all SNS attributes, only in the documentation, so this reads the comments too.
 */
import { readdirSync, readFileSync } from "node:fs";
import { must } from "@kqueuey/base";

export type Service = "sqs" | "sns";

interface Operation {
  readonly input: string;
  readonly output: string | undefined;
  readonly errors: readonly string[];
}

interface Member {
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
}

export class SdkModel {
  readonly operations: Map<string, Operation> = new Map();
  readonly structures: Map<string, readonly Member[]> = new Map();
  readonly enums: Map<string, readonly string[]> = new Map();
  /** The HTTP status of each error that has a code for the Query protocol. */
  readonly statuses: Map<string, number> = new Map();
  /** The comments in HTML or Markdown, by the name of an operation or by `Structure.Member`. */
  readonly #comments = new Map<string, string>();

  constructor(service: Service) {
    const root = new URL(`../../../../node_modules/@aws-sdk/client-${service}/`, import.meta.url);
    const read = (path: string): string => readFileSync(new URL(path, root), "utf8");
    for (const file of readdirSync(new URL("dist-types/commands", root))) {
      const [name] = captures(file, /^(\w+)Command\.d\.ts$/g);
      if (name !== undefined) this.#addOperation(name, read(`dist-types/commands/${file}`));
    }
    for (const file of readdirSync(new URL("dist-types/models", root)))
      this.#addTypes(read(`dist-types/models/${file}`));
    for (const [, code = "", status] of read("dist-es/schemas/schemas_0.js").matchAll(
      /\[`([\w.]+)`, (\d{3})\]/g,
    ))
      this.statuses.set(code, Number(status));
  }

  /** Returns the structure of which a member, or each of its elements, is an instance. */
  structureOf({ type }: Member): string | undefined {
    return captures(type, /(\w+)/g).find((word) => this.structures.has(word));
  }

  /** Returns a structure and all structures within it. */
  reachableFrom(structure: string | undefined): readonly string[] {
    if (structure === undefined) return [];
    return [
      structure,
      ...this.membersOf(structure).flatMap((each) => this.reachableFrom(this.structureOf(each))),
    ];
  }

  membersOf(structure: string): readonly Member[] {
    return must(this.structures.get(structure), `the structure ${structure}`);
  }

  /** Returns the documentation as plain text, without separators in its numbers. */
  textOf(subject: string): string {
    return this.#commentOf(subject)
      .replace(/<[^>]+>|`|\]\([^)]*\)|(?<=\d),(?=\d{3})/g, "")
      .replace(/ +/g, " ");
  }

  /** Returns the names with which the list items of the documentation begin: attributes, and some of their values. */
  listedBy(subject: string): readonly string[] {
    return captures(this.#commentOf(subject), /<li> <p> ?(?:<code>|`)(\w+)(?:<\/code>|`)/g);
  }

  /** Returns a comment on one line, with the list markers of Markdown replaced by those of HTML. */
  #commentOf(subject: string): string {
    return must(this.#comments.get(subject), `the documentation of ${subject}`)
      .replace(/^ *\*[ >]+(?:-|\d+\.) /gm, "<li> <p>")
      .replace(/[\s*]+/g, " ");
  }

  #addOperation(name: string, source: string): void {
    this.operations.set(name, {
      input: must(captures(source, /CommandInput extends (\w+)/g)[0], `the input of ${name}`),
      output: captures(source, /CommandOutput extends (\w+),/g)[0],
      errors: captures(source, /@throws \{@link (\w+)\} \(/g),
    });
    const end = source.indexOf("@example");
    this.#comments.set(name, source.slice(source.lastIndexOf("/**", end), end));
  }

  #addTypes(source: string): void {
    for (const [, name = "", body = ""] of source.matchAll(
      /^export declare const (\w+): \{(.*?)^\}/gms,
    ))
      this.enums.set(name, captures(body, /"(.+)"/g));
    for (const [, structure = "", body = ""] of source.matchAll(
      /^export interface (\w+) \{(.*?)^\}/gms,
    )) {
      const members: Member[] = [];
      for (const [, comment = "", name = "", mark, type = ""] of body.matchAll(
        /(.*?)^ {4}(\w+)(\??): ([^;]+);/gms,
      )) {
        members.push({ name, type, isRequired: mark === "" });
        this.#comments.set(`${structure}.${name}`, comment);
      }
      this.structures.set(structure, members);
    }
  }
}

/** Returns the first group of each match. */
export function captures(text: string, pattern: RegExp): string[] {
  return Array.from(text.matchAll(pattern), ([, group = ""]) => group);
}
