/**
 * Warns about unknown options. TypeScript catches most of them, but in JavaScript a misspelled option would be ignored
 * silently. Each is reported once and not rejected, because some programs pass objects with extra properties.
 */

/** The maximum number of such warnings per process. */
const TOLD_MAX = 100;
/** How many letters may differ from a known option for it to be suggested. */
const WRONG_LETTERS_MAX = 2;

const told = new Set<string>();

/** Warns about properties of `given` that are not in `known`. `owner` names the call or object, such as "work". */
export function tellUnknown(owner: string, given: object, known: object): void {
  for (const name of Object.keys(given)) {
    if (name in known || Reflect.get(given, name) === undefined) continue;
    const slip = `${owner} has no option ${name}`;
    if (told.has(slip) || told.size >= TOLD_MAX) continue;
    told.add(slip);
    const names = Object.keys(known);
    const meant = names.find((other) => isNear(name, other));
    const hint = meant === undefined ? `it has ${names.join(", ")}` : `did you mean ${meant}?`;
    process.emitWarning(`${slip}: ${hint}`, "KQueueyOptionWarning");
  }
}

/** Matches prefixes and typos: `delay` for delayMs, `max` for maxMessages, `concurency` for concurrency. */
function isNear(written: string, known: string): boolean {
  const [a, b] = [written.toLowerCase(), known.toLowerCase()];
  if (a.length > 2 && b.startsWith(a)) return true;
  const shorter = Math.min(a.length, b.length);
  let same = 0;
  while (same < shorter && a[same] === b[same]) same += 1;
  let end = 0;
  while (same + end < shorter && a.at(-1 - end) === b.at(-1 - end)) end += 1;
  const wrong = Math.max(a.length, b.length) - same - end;
  return wrong <= WRONG_LETTERS_MAX && wrong < same + end;
}
