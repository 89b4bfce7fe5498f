/** The syntax of the settings that are names, paths or lists. Each `_FORM` completes the phrase "must be". */
import { type NumberRange, type Parsed, parseClientUrl, parseNumber, rangeText } from "./parse.ts";

/** Describes a valid cluster id. */
export const CLUSTER_ID_FORM = "1 to 100 letters, digits, dots, hyphens and underscores";

/** Parses a cluster id. */
export function parseClusterId(value: unknown): Parsed<string> {
  if (typeof value === "string" && /^[A-Za-z0-9._-]{1,100}$/.test(value))
    return { ok: true, value };
  return { ok: false, problem: `must be ${CLUSTER_ID_FORM}` };
}

/** Parses the path of a directory, which need not exist. */
export function parseDirectory(value: unknown): Parsed<string> {
  if (typeof value === "string" && value.trim() !== "" && !value.includes("\0")) {
    return { ok: true, value };
  }
  return { ok: false, problem: "must be the path of a directory" };
}

/** Parses the path of a file, which need not exist. */
export function parseFile(value: unknown): Parsed<string> {
  if (typeof value === "string" && value.trim() !== "" && !value.includes("\0")) {
    return { ok: true, value };
  }
  return { ok: false, problem: "must be the path of a file" };
}

/** Parses a single word, such as a join token. */
export function parseWord(value: unknown): Parsed<string> {
  if (typeof value === "string" && /^\s*[!-~]+\s*$/.test(value)) return { ok: true, value };
  return { ok: false, problem: "must be one word of ASCII characters" };
}

/** Parses client URLs from a YAML list or a comma-separated string. */
export function parseUrls(value: unknown): Parsed<readonly string[]> {
  const parts: unknown = typeof value === "string" ? value.split(",") : value;
  const urls: string[] = [];
  for (const text of Array.isArray(parts) && parts.length > 0 ? parts : [value]) {
    const url = parseClientUrl(text);
    if (!url.ok) return url;
    urls.push(url.value);
  }
  return { ok: true, value: urls };
}

/** Describes a valid queue name. */
export const QUEUE_FORM =
  "the name of a standard queue: 1 to 80 letters, digits, hyphens and underscores";

/** Parses the name of a standard queue. */
export function parseQueue(value: unknown): Parsed<string> {
  if (typeof value === "string" && /^[\w-]{1,80}$/.test(value)) return { ok: true, value };
  return { ok: false, problem: `must be ${QUEUE_FORM}` };
}

/** Describes a valid region. */
export const REGION_FORM = "1 to 64 lower-case letters, digits and hyphens, such as eu-west-1";

/** Parses the region of ARNs. */
export function parseRegion(value: unknown): Parsed<string> {
  if (typeof value === "string" && /^[a-z0-9-]{1,64}$/.test(value)) return { ok: true, value };
  return { ok: false, problem: `must be ${REGION_FORM}` };
}

/** Describes a valid account id. */
export const ACCOUNT_FORM = "twelve digits, quoted in YAML if the first digit is 0";

/** Parses an account id, which YAML may have read as a number. */
export function parseAccount(value: unknown): Parsed<string> {
  const text = typeof value === "number" ? String(value) : value;
  if (typeof text === "string" && /^\d{12}$/.test(text)) return { ok: true, value: text };
  return { ok: false, problem: `must be ${ACCOUNT_FORM}` };
}

/** Describes a valid zone. */
export const ZONE_FORM =
  "1 to 64 letters, digits, dots, hyphens and underscores, such as eu-west-1a";

/** Parses the name of a zone. */
export function parseZone(value: unknown): Parsed<string> {
  if (typeof value === "string" && /^[A-Za-z0-9._-]{1,64}$/.test(value)) return { ok: true, value };
  return { ok: false, problem: `must be ${ZONE_FORM}` };
}

const EDGES: NumberRange = { kind: "count", min: 0, max: 64 };
/** Describes a valid number of edge processes. */
export const EDGES_FORM: string = `auto or ${rangeText(EDGES)}`;

/** Parses the number of edge processes. */
export function parseEdges(value: unknown): Parsed<number | "auto"> {
  if (value === "auto") return { ok: true, value };
  const parsed = parseNumber(value, EDGES);
  return parsed.ok ? parsed : { ok: false, problem: `must be ${EDGES_FORM}` };
}
