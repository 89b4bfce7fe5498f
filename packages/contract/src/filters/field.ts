/**
 * The values that a message has under one key, with arrays flattened. A topic can have thousands of conditions, and an
 * array thousands of elements, so each index is built once, on first use, and conditions search it.
 */
import { addressBits } from "./ip-address.ts";

/** A JSON value that a condition can match. */
export type Scalar = string | number | boolean | null;

/** The forms in which conditions compare strings. A string that has no such form maps to undefined. */
export const STRING_FORMS = {
  plain: (text: string): string => text,
  reversed: (text: string): string => text.split("").reverse().join(""),
  lowerCase: (text: string): string => text.toLowerCase(),
  address: (text: string): string | undefined => addressBits(text),
};

/** The name of a form in which strings are compared. */
export type StringForm = keyof typeof STRING_FORMS;

/** One key of a message. A key with dots, such as `a.b`, is the same as nested objects. */
export class Field {
  /** The distinct scalars, with numbers rounded. */
  readonly values: Set<Scalar> = new Set();
  readonly #members: (readonly [string, unknown])[] = [];
  #children: Map<string, Field> | undefined;
  #numbers: number[] | undefined;
  readonly #strings: { [Form in StringForm]?: string[] } = {};

  /** Adds a JSON value. This does not recurse, because a message may nest arrays to any depth. */
  add(value: unknown): void {
    const pending = [value];
    for (const next of pending) {
      if (isScalar(next)) this.values.add(typeof next === "number" ? rounded(next) : next);
      else if (isList(next)) for (const element of next) pending.push(element);
      else if (isObject(next)) for (const key of Object.keys(next)) this.addMember(key, next[key]);
    }
  }

  /** Adds a member of an object. */
  addMember(key: string, value: unknown): void {
    this.#members.push([key, value]);
  }

  /** Whether an object under this key has any member. */
  get hasMembers(): boolean {
    return this.#members.length > 0;
  }

  /** Returns the field for one more segment of a key. */
  child(segment: string): Field | undefined {
    this.#children ??= this.#indexMembers();
    return this.#children.get(segment);
  }

  /** Returns the numbers in ascending order. */
  numbers(): readonly number[] {
    this.#numbers ??= [...this.values].filter((v) => typeof v === "number").sort((a, b) => a - b);
    return this.#numbers;
  }

  /** Returns the strings in the given form, in ascending order. */
  strings(form: StringForm): readonly string[] {
    this.#strings[form] ??= [...this.values]
      .flatMap((value) => (typeof value === "string" ? (STRING_FORMS[form](value) ?? []) : []))
      .sort();
    return this.#strings[form];
  }

  #indexMembers(): Map<string, Field> {
    const children = new Map<string, Field>();
    for (const [key, value] of this.#members) {
      const dot = key.indexOf(".");
      const segment = dot < 0 ? key : key.slice(0, dot);
      const child = children.get(segment) ?? new Field();
      children.set(segment, child);
      if (dot < 0) child.add(value);
      else child.addMember(key.slice(dot + 1), value);
    }
    return children;
  }
}

/** Rounds to the five decimals at which filters compare numbers. */
export function rounded(value: number): number {
  return Number.isInteger(value) ? value : Math.round(value * 1e5) / 1e5;
}

/** Whether a JSON value is neither an array nor an object. */
export function isScalar(value: unknown): value is Scalar {
  return value === null || (value !== undefined && typeof value !== "object");
}

/** Whether a JSON value is an array. */
export function isList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value);
}

/** Whether a JSON value is an object. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
