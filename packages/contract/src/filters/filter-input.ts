/** A message as subscription filters see it. All filters of a topic share one input, which parses the message once. */
import { Field, isList, isObject, isScalar } from "./field.ts";

declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

/** The part of a message that a filter matches. */
export type FilterScope = "attributes" | "body";

/** A message attribute. The value of a textual type may be given as UTF-8. */
export interface FilterAttribute {
  readonly name: string;
  readonly dataType: string;
  readonly value: string | Uint8Array;
}

/** A message to match. Its body and its attributes are read only if a filter needs them. */
export class FilterInput {
  readonly #body: string | Uint8Array;
  readonly #attributes: Iterable<FilterAttribute>;
  #bodyRoot: Field | null | undefined;
  #attributeRoot: Field | undefined;

  constructor(body: string | Uint8Array, attributes: Iterable<FilterAttribute>) {
    this.#body = body;
    this.#attributes = attributes;
  }

  /** Returns the top level of a scope, or null for a body that is not a JSON object. */
  root(scope: FilterScope): Field | null {
    if (scope === "attributes") {
      this.#attributeRoot ??= attributeRoot(this.#attributes);
      return this.#attributeRoot;
    }
    if (this.#bodyRoot === undefined) this.#bodyRoot = bodyRoot(this.#body);
    return this.#bodyRoot;
  }
}

function bodyRoot(body: string | Uint8Array): Field | null {
  const value = parsedJson(textOf(body));
  if (!isObject(value)) return null;
  const root = new Field();
  root.add(value);
  return root;
}

function attributeRoot(attributes: Iterable<FilterAttribute>): Field {
  const root = new Field();
  for (const attribute of attributes) root.addMember(attribute.name, attributeValue(attribute));
  return root;
}

function attributeValue({ dataType, value }: FilterAttribute): unknown {
  if (dataType.startsWith("Binary")) return undefined;
  const text = textOf(value);
  if (dataType.startsWith("Number")) return Number.isNaN(Number(text)) ? undefined : Number(text);
  if (dataType !== "String.Array") return text;
  const parsed = parsedJson(text);
  return (isList(parsed) ? parsed : [parsed]).filter(isScalar);
}

const decoder = /* @__PURE__ */ new TextDecoder();

function textOf(value: string | Uint8Array): string {
  return typeof value === "string" ? value : decoder.decode(value);
}

/** Parses JSON, with or without a byte order mark. Returns undefined for any other text. */
function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text.startsWith("\uFEFF") ? text.slice(1) : text);
  } catch {
    return undefined;
  }
}
