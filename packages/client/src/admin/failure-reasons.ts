/**
 * Groups dead letters by the cause of their failure, for the console and the command line. A user can purge a whole
 * group, so two causes in one group are worse than one cause in two groups: error codes and ports stay in the reason.
 */

/** The dead letters that failed for one reason. */
export interface ReasonGroup<Letter> {
  readonly reason: string;
  readonly letters: readonly Letter[];
}

const LABEL =
  /\b(?:[Ee]rr(?:or|no)?|ERR(?:OR|NO)?|[Ss]tatus|STATUS|SQLSTATE|HRESULT|[Pp]ort|\w*(?:[Cc]ode|CODE))/;
const SEPARATOR = /(?: [Nn]umber)?["']?[ :=#([]{1,3}["']?/;
/** A number that is not the start of a date, a time or an address. */
const CODE = /-?(?:0x[\dA-Fa-f]{1,8}|\d{1,6})(?!\w|[-.:]\d)/;

/** The numbers that tell causes apart although they are as long as an id. */
const CODES = {
  afterLabel: new RegExp(`${LABEL.source}${SEPARATOR.source}${CODE.source}`),
  /** Such as "1062 (23000): Duplicate entry" or "(1213, 'Deadlock found')". */
  leading: /^(?:[\w.]*(?:Error|Exception):? ?)?\(?\d{4,5}(?=[,:] | \()/,
  /** Such as ORA-00942, E11000 or P2002. */
  withPrefix: /\b(?:ORA-|PLS-|TNS-|[A-Z]{1,2})\d{4,5}\b/,
};

/** The parts of an error that vary between messages. Short numbers, such as an HTTP status, tell failures apart. */
const VARYING_PARTS = {
  url: /\b[A-Za-z]+:\/\/[^\s"'<>]*[^\s"'<>.,:;)]/,
  emailAddress: /[\p{L}\d._%+-]+@[\p{L}\d-]+(?:\.[\p{L}\d-]+)*/u,
  timestamp: /\d{4}-\d\d-\d\d[T ][\d:.]+Z?/,
  uuid: /\b[\dA-Fa-f]{8}(?:-[\dA-Fa-f]{4}){3}-[\dA-Fa-f]{12}\b/,
  ipv4Address: /\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?/,
  ipv6Address: /(?<![\w:])\[?(?:[\dA-Fa-f]{0,4}:){2,8}[\dA-Fa-f]{1,5}\b(?:\](?::\d+)?)?/,
  hostAndPort: /\b[A-Za-z\d-]+(?:\.[A-Za-z\d-]+)+:\d{2,5}\b|\blocalhost:\d{2,5}\b/,
  unresolvedHost: /(?<=ENOTFOUND |EAI_AGAIN )\S+/,
  hexadecimalId: /\b0x[\dA-Fa-f]{6,}\b|\b[\dA-Fa-f]{12,}\b/,
  /** Such as cus_1o28h21rhk. The prefix stays, and so does a name that only ends in a number, such as idx_address2. */
  prefixedId:
    /(?<=\b[a-z]{2,8}_)(?=[A-Za-z\d]{8})(?=\d|[A-Za-z\d]*(?:\d[A-Za-z]|\d{3}|[A-Z]{2}))[A-Za-z\d]+\b/,
  /** Such as a ULID. Unlike in a class name, its digits are scattered. */
  randomId: /\b(?=[A-Za-z\d]{12})[A-Za-z]*(?:\d+[A-Za-z]+){2}\d[A-Za-z\d]*\b/,
  longNumber: /\d{4,}/,
};
const sourceOfAny = (patterns: Readonly<Record<string, RegExp>>): string =>
  Object.values(patterns)
    .map(({ source }) => source)
    .join("|");
const PARTS = new RegExp(`(${sourceOfAny(CODES)})|${sourceOfAny(VARYING_PARTS)}`, "gu");
/** The port at the end of an address, or after the host of a URL. */
const PORT = /^(?:[a-z]+:\/\/(?:[^/@]*@)?)?(?:\[[\da-f:]+\]|[\w.-]+|::1)(:\d+)(?:$|[/?#])/i;
/** A reason in an attribute can be very long, and some of the patterns take quadratic time. */
const REASON_LENGTH_MAX = 300;

/** Groups dead letters by the first line of their failure without ids and addresses, largest group first. */
export function groupByReason<Letter>(
  letters: readonly Letter[],
  failureOf: (letter: Letter) => string | undefined,
): readonly ReasonGroup<Letter>[] {
  const groups = new Map<string, Letter[]>();
  for (const letter of letters) {
    const reason = generalize(failureOf(letter) ?? "") || "No reason was reported";
    const group = groups.get(reason) ?? [];
    group.push(letter);
    groups.set(reason, group);
  }
  return [...groups]
    .map(([reason, members]) => ({ reason, letters: members }))
    .sort((a, b) => b.letters.length - a.letters.length);
}

function generalize(failure: string): string {
  const [firstLine = ""] = failure.trim().split("\n");
  const line = firstLine.slice(0, REASON_LENGTH_MAX).trim();
  return line.replace(PARTS, (part, code: string | undefined, at: number) => {
    // In "10.0.0.1:51234->10.0.0.2:443", the first port is the client's, which differs for each connection.
    const isLocal = line.startsWith("->", at + part.length);
    return code ?? `…${isLocal ? "" : (PORT.exec(part)?.[1] ?? "")}`;
  });
}
