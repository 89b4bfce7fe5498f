/** A strict, bounded decoder for query strings and form bodies. Unlike `URLSearchParams`, it rejects invalid UTF-8. */

/** The largest valid request, an SQS batch of 1,000 messages with ten attributes each, has about 35,000 parameters. */
const PARAMETERS_MAX = 65_536;

type CreateError = (message: string) => Error;

/** Decodes a query string into name-value pairs, in order. Invalid input throws the result of `malformed`. */
export function decodeQuery(query: string, malformed: CreateError): [string, string][] {
  if (query === "") return [];
  const pairs: [string, string][] = [];
  let from = 0;
  while (from < query.length) {
    const end = query.indexOf("&", from);
    const pair = query.slice(from, end < 0 ? query.length : end);
    from = end < 0 ? query.length : end + 1;
    if (pair === "") continue;
    if (pairs.length === PARAMETERS_MAX) throw malformed("The request has too many parameters.");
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
  const spaced = text.includes("+") ? text.replaceAll("+", " ") : text;
  if (!spaced.includes("%")) return spaced;
  try {
    return decodeURIComponent(spaced);
  } catch {
    throw malformed("A parameter is not percent-encoded UTF-8.");
  }
}
