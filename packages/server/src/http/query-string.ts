/** A strict, bounded decoder for query strings and form bodies. Unlike `URLSearchParams`, it rejects invalid UTF-8. */

/** The largest valid request, an SQS batch of 1,000 messages with ten attributes each, has about 35,000 parameters. */
const PARAMETERS_MAX = 65_536;

type CreateError = (message: string) => Error;

/** Decodes a query string into name-value pairs, in order. Invalid input throws the result of `malformed`. */
export function decodeQuery(query: string, malformed: CreateError): [string, string][] {
  if (query === "") return [];
  const pairs: [string, string][] = [];
  let from = 0;
  for (let count = 0; from < query.length; count++) {
    if (count === PARAMETERS_MAX) throw malformed("The request has too many parameters.");
    const end = query.indexOf("&", from);
    const pair = query.slice(from, end < 0 ? query.length : end);
    from = end < 0 ? query.length : end + 1;
    if (pair === "") continue;
    const equals = pair.indexOf("=");
    const name = equals < 0 ? pair : pair.slice(0, equals);
    pairs.push([
      decode(name, malformed),
      equals < 0 ? "" : decode(pair.slice(equals + 1), malformed),
    ]);
  }
  return pairs;
}

function decode(text: string, malformed: CreateError): string {
  const spaced = text.includes("+") ? withSpaces(text) : text;
  if (!spaced.includes("%")) return spaced;
  try {
    return decodeURIComponent(spaced);
  } catch {
    throw malformed("A parameter is not percent-encoded UTF-8.");
  }
}

const PLUS = 0x2b;
const SPACE = 0x20;

/** Replaces each plus sign with a space. `replaceAll` allocates for every match, which is too slow for a long text. */
function withSpaces(text: string): string {
  if (text.length < 64) return text.replaceAll("+", " ");
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === PLUS) bytes[at] = SPACE;
  return bytes.toString();
}
