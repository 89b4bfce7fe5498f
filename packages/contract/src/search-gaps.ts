/** Combines the notes on what the calls of one search have left out, so that each note is shown once. */

/** What one call has left out, for one reason. */
interface Gap {
  readonly reason: string;
  readonly queues: readonly string[];
  readonly text: string;
}

/** The number of queues that the sentence of a gap names. */
const NAMES_SHOWN = 5;

/** Names the queues in the sentence of a gap. */
export function listGapQueues(queues: readonly string[]): string {
  const rest = queues.length - NAMES_SHOWN;
  return queues.slice(0, NAMES_SHOWN).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}

/** Adds the gaps of a call to those of the `earlier` calls. Only the last call says what is unfinished. */
export function mergeSearchGaps<Each extends Gap>(
  earlier: readonly Each[],
  later: readonly Each[],
): Each[] {
  const gaps = earlier.filter(({ reason }) => reason !== "unfinished");
  for (const gap of later) {
    const similar = gaps.filter(({ reason }) => reason === gap.reason);
    const [known] = similar;
    const joined = known && join(known, gap);
    if (known !== undefined && joined !== undefined) gaps[gaps.indexOf(known)] = joined;
    else if (known === undefined || hasNewQueue(gap, similar)) gaps.push(gap);
  }
  return gaps;
}

/** Joins two gaps whose sentences end with their queues. Of two times in a sentence, it keeps the later one. */
function join<Each extends Gap>(one: Each, other: Each): Each | undefined {
  const [first, second] = [startOf(one), startOf(other)];
  if (first === undefined || second === undefined) return undefined;
  const queues = [...new Set([...one.queues, ...other.queues])].sort();
  const start = [first, second].sort().at(-1);
  return { ...one, queues, text: `${start}${listGapQueues(queues)}.` };
}

function startOf({ queues, text }: Gap): string | undefined {
  const end = `${listGapQueues(queues)}.`;
  return text.endsWith(` ${end}`) ? text.slice(0, -end.length) : undefined;
}

function hasNewQueue({ queues }: Gap, known: readonly Gap[]): boolean {
  return queues.some((name) => !known.some((gap) => gap.queues.includes(name)));
}
