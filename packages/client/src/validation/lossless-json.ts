/**
 * Serialises values as JSON, and refuses those that JSON would lose. `JSON.stringify` silently writes `{}` for a `Set`
 * and `null` for `NaN`. Conversions that a program asks for or expects stay: `toJSON`, valid dates, the properties of
 * class instances, and the omission of properties that are undefined.
 */
import { types } from "node:util";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import { invalidValue } from "./arguments.ts";
import { builtInTypeOf } from "./unknown-options.ts";

/** A value that JSON would lose. */
interface Loss {
  /** The way to the value, such as `.items[2].tags`. */
  readonly path: string;
  readonly problem: string;
}

/** Serialises `data`. Throws INVALID_MESSAGE, which calls the value `name`, if JSON cannot hold all of it. */
export function jsonOf(data: unknown, name = "data"): string {
  let text: string | undefined;
  let loss: Loss | undefined;
  try {
    // This comes first, because it rejects the cycles that the search would follow.
    text = JSON.stringify(data);
    loss = findLoss(data, "");
  } catch (cause) {
    throw unserialisable(name, errorMessage(cause), cause);
  }
  if (text === undefined)
    throw invalidValue(name, data, "a JSON-serialisable value", "INVALID_MESSAGE");
  if (loss === undefined) return text;
  throw unserialisable(name, `${loss.path.replace(/^\./, "") || "it"} is ${loss.problem}`);
}

function unserialisable(name: string, reason: string, cause?: unknown): KQueueyError {
  const text = `${name} cannot be serialised as JSON: ${reason}`;
  return new KQueueyError("INVALID_MESSAGE", text, cause === undefined ? {} : { cause });
}

/**
 * Visits the values that `JSON.stringify` visits, and allocates nothing for plain data. The text cannot show whether
 * the search is needed, because an error with a `code` or its own `name` loses its message without becoming `{}`.
 */
function findLoss(value: unknown, key: string | number): Loss | undefined {
  if (typeof value !== "object" || value === null) return lossOfPrimitive(value);
  if (!("toJSON" in value) || typeof value.toJSON !== "function") return lossInObject(value);
  if (types.isDate(value))
    return Number.isNaN(value.getTime()) ? lossOf("an invalid date", "correct it") : undefined;
  if (types.isUint8Array(value)) return undefined;
  const json: unknown = value.toJSON(`${key}`);
  return typeof json === "object" && json !== null ? lossInObject(json) : lossOfPrimitive(json);
}

function lossOfPrimitive(value: unknown): Loss | undefined {
  if (typeof value !== "number" || Number.isFinite(value)) return undefined;
  return lossOf(`${value}`, "use a finite number, a string or null");
}

function lossInObject(object: object): Loss | undefined {
  if (Array.isArray(object)) return lossInArray(object);
  let isEmpty = true;
  for (const key in object) {
    if (!Object.hasOwn(object, key)) continue;
    isEmpty = false;
    const loss = findLoss(Reflect.get(object, key), key);
    if (loss !== undefined) return { ...loss, path: `.${key}${loss.path}` };
  }
  return lossOfHiddenContent(object, isEmpty);
}

function lossInArray(array: readonly unknown[]): Loss | undefined {
  for (let index = 0; index < array.length; index++) {
    const element = array[index];
    const isSkipped = typeof element === "function" || typeof element === "symbol";
    const loss = isSkipped ? lossOf(`a ${typeof element}`, "remove it") : findLoss(element, index);
    if (loss !== undefined) return { ...loss, path: `[${index}]${loss.path}` };
  }
  return undefined;
}

/** Recognises an object whose content is not in its enumerable properties, which are all that JSON stores. */
function lossOfHiddenContent(object: object, isEmpty: boolean): Loss | undefined {
  if (Object.getPrototypeOf(object) === Object.prototype) return undefined;
  if (object instanceof Error || types.isNativeError(object)) {
    const hasMessage = Object.prototype.propertyIsEnumerable.call(object, "message");
    return hasMessage ? undefined : lossOf("an Error", "store its message or String(error)");
  }
  if (types.isPromise(object)) return lossOf("a promise", "await it first");
  if (types.isBoxedPrimitive(object)) return lossOfPrimitive(object.valueOf());
  const isCollection = types.isMap(object) || types.isSet(object);
  if (!isCollection && (!isEmpty || types.isTypedArray(object))) return undefined;
  const type = builtInTypeOf(object);
  if (type !== undefined)
    return lossOf(
      `an object of type ${type}`,
      "convert it to a plain object, an array or a string",
    );
  return hasGetters(object)
    ? lossOf("an instance whose values are all behind getters", "give its class a toJSON method")
    : undefined;
}

/** Whether the object's class has getters, which suggests that its state is in private fields. */
function hasGetters(object: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(object);
  // The prototype of a plain object from another realm has the getter `__proto__`.
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return false;
  const members = Object.values(Object.getOwnPropertyDescriptors(prototype));
  return members.some(({ get }) => get !== undefined) || hasGetters(prototype);
}

function lossOf(what: string, advice: string): Loss {
  return { path: "", problem: `${what}, which would be lost: ${advice}` };
}
