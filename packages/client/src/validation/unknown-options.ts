/**
 * Warns about unknown options. TypeScript catches most of them, but in JavaScript a misspelled option would be ignored
 * silently. An unknown option causes one warning and no error, because some programs pass objects with extra
 * properties.
 */

import { KQueueyError } from "@kqueuey/contract";

/** The maximum number of such warnings per process. */
const WARNINGS_MAX = 100;
/** How many letters may differ from a known option for it to be suggested. */
const WRONG_LETTERS_MAX = 2;

/** The maximum number of properties that one warning names. */
const NAMES_MAX = 30;

const warned = new Set<string>();
const unstoredNames = new Set<string>();

/** Warns about properties of `given` that are not in `known`. `owner` names the call or object, such as "work". */
export function warnUnknownOptions(owner: string, given: object, known: object): void {
  for (const name of Object.keys(given)) {
    if (name in known || Reflect.get(given, name) === undefined) continue;
    warnOnce(
      `${owner} has no option ${name}`,
      () => suggestionFor(name, known) ?? `valid options are ${Object.keys(known).join(", ")}`,
    );
  }
}

/**
 * Warns about properties of `given` that are not in `known`, where they may be data that the caller expects to be
 * stored. `owner` names `given`, such as "a message".
 */
export function warnNotStored(owner: string, given: object, known: object): void {
  const names = Object.keys(given)
    .filter((name) => !(name in known) && Reflect.get(given, name) !== undefined)
    .slice(0, NAMES_MAX);
  // Rows with optional properties have many combinations of names, which would use up the warnings.
  if (warned.size >= WARNINGS_MAX || names.every((name) => unstoredNames.has(name))) return;
  for (const name of names) unstoredNames.add(name);
  const subject = names.length === 1 ? "property" : "properties";
  const verb = names.length === 1 ? "was" : "were";
  warnOnce(`the ${subject} ${names.join(", ")} of ${owner} ${verb} not stored`, () => {
    const example =
      names[0] === "data" ? "{ data }, in the first argument" : `{ data: { ${names[0]} } }`;
    const advice = `to store a value, put it into the message's data, as in ${example}`;
    const suggestions = names.flatMap((name) => suggestionFor(name, known) ?? []);
    return [advice, ...suggestions].join("; ");
  });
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

function suggestionFor(name: string, known: object): string | undefined {
  if (name === "attempts") return "set the queue attribute attempts instead";
  const similar = Object.keys(known).find((other) => isSimilar(name, other));
  return similar && `did you mean ${similar}?`;
}

/** Emits a warning about an option, unless this process has already emitted one for the same problem. */
export function warnOnce(problem: string, hint: () => string): void {
  if (warned.has(problem) || warned.size >= WARNINGS_MAX) return;
  warned.add(problem);
  process.emitWarning(`${problem}: ${hint()}`, "KQueueyOptionWarning");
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
