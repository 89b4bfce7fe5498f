/**
 * Rejects unknown options. TypeScript catches most of them, but not in JavaScript or in an object that is passed
 * through a variable. Ignoring one would drop a setting, or data that the caller expects to be stored.
 */
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";

/** How many letters may differ from a known option for it to be suggested. */
const WRONG_LETTERS_MAX = 2;
/** The maximum number of properties that one error names. */
const NAMES_MAX = 30;

/** Throws if `given` has a property that is not in `known`. `owner` names the call or object, such as "work". */
export function rejectUnknownOptions(
  owner: string,
  given: object,
  known: object,
  code: ErrorCode = "INVALID_ARGUMENT",
): void {
  rejectOpaqueObject(owner, given, code);
  const [name] = unknownNames(given, known);
  if (name === undefined) return;
  const hint = suggestionFor(name, known) ?? `valid options are ${Object.keys(known).join(", ")}`;
  throw new KQueueyError(code, `${owner} has no option ${name}: ${hint}`);
}

/** Like `rejectUnknownOptions`, for an object whose unknown properties may be data, such as "a message". */
export function rejectUnstoredProperties(owner: string, given: object, known: object): void {
  rejectOpaqueObject(owner, given, "INVALID_ARGUMENT");
  const names = unknownNames(given, known).slice(0, NAMES_MAX);
  const [first] = names;
  if (first === undefined) return;
  const subject = `the ${names.length === 1 ? "property" : "properties"} ${names.join(", ")}`;
  const example = first === "data" ? "{ data }, in the first argument" : `{ data: { ${first} } }`;
  const hints = [
    `to store a value, put it into the message's data, as in ${example}`,
    ...names.flatMap((name) => suggestionFor(name, known) ?? []),
  ];
  const text = `${subject} of ${owner} would not be stored: ${hints.join("; ")}`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Throws for an object whose content is not in its properties, such as a `Map` or an `AbortSignal`. */
export function rejectOpaqueObject(owner: string, given: object, code: ErrorCode): void {
  const type = builtInTypeOf(given);
  if (type === undefined || type === "Module") return;
  throw new KQueueyError(code, `expected a plain object for ${owner}, but its type is ${type}`);
}

/** Returns a name such as "Map", "Error" or "Promise", or undefined for a plain object or an instance of a class. */
export function builtInTypeOf(value: object): string | undefined {
  if (Object.getPrototypeOf(value) === Object.prototype) return undefined;
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  return type === "Object" ? undefined : type;
}

/** Throws if there is a third argument of a handler's `send`, which has only two, unless `forEach` has passed it. */
export function rejectExtraArgument(extra: unknown, list: unknown): void {
  const isFromForEach = Array.isArray(list) || list instanceof Map || list instanceof Set;
  if (extra === undefined || isFromForEach) return;
  const text =
    "a handler's send has no third argument: put data and options into the message, as in send(queue, { data, delayMs })";
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/**
 * Returns the options of a call that sends. `items.map(queue.send)` passes an index and the list in their place, and
 * the `forEach` of a `Map` passes a key and the map.
 */
export function withoutIndex<Options>(options: Options, list: unknown): Options | undefined {
  const isCollection = Array.isArray(list) || list instanceof Map;
  return typeof options === "number" && isCollection ? undefined : options;
}

function unknownNames(given: object, known: object): string[] {
  return Object.keys(given).filter(
    (name) => !Object.hasOwn(known, name) && Reflect.get(given, name) !== undefined,
  );
}

function suggestionFor(name: string, known: object): string | undefined {
  if (name === "attempts") return "set the queue attribute attempts instead";
  if (name === "deduplicationId" && "key" in known) return "to deduplicate messages, set key";
  const similar = Object.keys(known).find((other) => isSimilar(name, other));
  return similar && `did you mean ${similar}?`;
}

/** Matches prefixes and typos: `delay` for delayMs, `max` for maxMessages, `concurency` for concurrency. */
function isSimilar(written: string, known: string): boolean {
  const [a, b] = [written.toLowerCase(), known.toLowerCase()];
  if (a.length > 2 && b.startsWith(a)) return true;
  const shorter = Math.min(a.length, b.length);
  let same = 0;
  while (same < shorter && a[same] === b[same]) same += 1;
  let end = 0;
  while (same + end < shorter && a.at(-1 - end) === b.at(-1 - end)) end += 1;
  const differing = Math.max(a.length, b.length) - same - end;
  return differing <= WRONG_LETTERS_MAX && differing < same + end;
}
