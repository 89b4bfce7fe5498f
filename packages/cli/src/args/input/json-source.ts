/**
 * Splits valid JSON into the source text of its parts. Results and follow-up messages are stored from that text,
 * because parsing and serialising them again would round the 64-bit integers that other languages write.
 */

/** Returns the source of each member's value. `source` must be a valid JSON object. */
export function memberSources(source: string): ReadonlyMap<string, string> {
  const parts = partSources(source);
  const members = new Map<string, string>();
  for (let at = 0; at < parts.length; at += 2)
    members.set(String(JSON.parse(parts[at] ?? "")), parts[at + 1] ?? "");
  return members;
}

/** Returns the source of each element of a valid JSON array, or of the alternating names and values of an object. */
export function partSources(source: string): string[] {
  const parts: string[] = [];
  let depth = 0;
  let start = 0;
  for (let at = 0; at < source.length; at += 1) {
    const character = source.charAt(at);
    if (depth === 1 && ",:]}".includes(character)) {
      parts.push(source.slice(start, at).trim());
      start = at + 1;
    }
    if (character === '"') at = closingQuote(source, at);
    else if ("]}".includes(character)) depth -= 1;
    else if ("[{".includes(character)) {
      if (depth === 0) start = at + 1;
      depth += 1;
    }
  }
  return parts.filter((part) => part !== "");
}

/** Returns `text` up to the brace that closes its first object, or all of it. The text need not be valid JSON. */
export function leadingObjectSource(text: string): string {
  let depth = 0;
  for (let at = 0; at < text.length; at += 1) {
    if (text[at] === '"') at = closingQuote(text, at);
    else if (text[at] === "{") depth += 1;
    else if (text[at] === "}") {
      depth -= 1;
      if (depth === 0) return text.slice(0, at + 1);
    }
  }
  return text;
}

function closingQuote(source: string, opening: number): number {
  let at = opening + 1;
  while (at < source.length && source[at] !== '"') at += source[at] === "\\" ? 2 : 1;
  return at;
}
