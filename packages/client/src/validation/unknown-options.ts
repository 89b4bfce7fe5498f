/**
 * Warns about unknown options. TypeScript catches most of them, but in JavaScript a misspelled option would be ignored
 * silently. An unknown option causes one warning and no error, because some programs pass objects with extra
 * properties.
 */

/** The maximum number of such warnings per process. */
const WARNINGS_MAX = 100;
/** How many letters may differ from a known option for it to be suggested. */
const WRONG_LETTERS_MAX = 2;

const warned = new Set<string>();

/** Warns about properties of `given` that are not in `known`. `owner` names the call or object, such as "work". */
export function warnUnknownOptions(owner: string, given: object, known: object): void {
  for (const name of Object.keys(given)) {
    if (name in known || Reflect.get(given, name) === undefined) continue;
    warnOnce(`${owner} has no option ${name}`, () => {
      if (name === "attempts") return "set the queue attribute attempts instead";
      const names = Object.keys(known);
      const suggestion = names.find((other) => isSimilar(name, other));
      return suggestion === undefined
        ? `valid options are ${names.join(", ")}`
        : `did you mean ${suggestion}?`;
    });
  }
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
