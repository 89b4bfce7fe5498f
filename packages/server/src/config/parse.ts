/**
 * Parsers for individual configuration values. Each takes a string from a flag or variable, or a YAML value, and
 * returns either the parsed value or a description of what is expected.
 */
import { isIP, isIPv6 } from "node:net";
import { parseDurationText, parseSizeText } from "@kqueuey/contract";

/** An address to listen on or connect to. When listening, port 0 selects a free port. */
export interface Address {
  /** A name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string;
  readonly port: number;
}

/** A CIDR range: the addresses whose first `prefix` bits equal those of `address`. */
export interface AddressRange {
  readonly address: string;
  readonly prefix: number;
}

/** One member of the cluster, as every node's configuration lists it. */
export interface PeerConfig {
  /** The node id, from 1 to 65,535. */
  readonly id: number;
  /** The address at which the other nodes reach this member. */
  readonly peerAddress: Address;
  /** The URL at which clients reach this member. If undefined, the member announces its URL once it is connected. */
  readonly clientUrl: string | undefined;
}

/** A parsed value, or a description of the expected value ("must be …"). */
export type Parsed<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

function valid<T>(value: T): Parsed<T> {
  return { ok: true, value };
}

function invalid(problem: string): { readonly ok: false; readonly problem: string } {
  return { ok: false, problem };
}

/** The kind of a numeric value, which determines the allowed unit suffixes. */
export type NumberKind = "count" | "ms" | "bytes";

/** The kind and inclusive bounds of a numeric value. */
export interface NumberRange {
  readonly kind: NumberKind;
  readonly min: number;
  readonly max: number;
}

/** Describes a range for help and errors, for example "a whole number from 1 to 65535". */
export function rangeText(range: NumberRange): string {
  const span = `from ${range.min} to ${range.max}`;
  switch (range.kind) {
    case "count":
      return `a whole number ${span}`;
    case "ms":
      return `whole milliseconds ${span}, or a duration such as 500ms or 5s`;
    case "bytes":
      return `whole bytes ${span}, or a size such as 512KiB or 64MiB`;
  }
}

/** A whole number in `range`, with a unit suffix where its kind has one. */
export function parseNumber(value: unknown, range: NumberRange): Parsed<number> {
  let number = Number.NaN;
  if (typeof value === "number") number = value;
  else if (typeof value === "string" && /^\d+$/.test(value.trim())) number = Number(value);
  else if (typeof value === "string" && range.kind !== "count") {
    const parsed = range.kind === "ms" ? parseDurationText(value) : parseSizeText(value);
    if (parsed.ok) number = parsed.value;
  }
  const fits = Number.isSafeInteger(number) && number >= range.min && number <= range.max;
  return fits ? valid(number) : invalid(`must be ${rangeText(range)}`);
}

/** A YAML boolean, or one of true, false, 1, 0 as text (a bare flag counts as true). */
export function parseBoolean(value: unknown): Parsed<boolean> {
  if (value === true || value === "true" || value === "1") return valid(true);
  if (value === false || value === "false" || value === "0") return valid(false);
  return invalid("must be true or false");
}

const PORT_MAX = 65_535;

/** `host:port` or `[v6 address]:port`. `minPort` is 0 where the system may choose one. */
export function parseAddress(value: unknown, minPort: 0 | 1): Parsed<Address> {
  const problem = `must be host:port with a port from ${minPort} to ${PORT_MAX}`;
  if (typeof value !== "string") return invalid(problem);
  const match = /^(?:\[([0-9A-Fa-f:.%\w]+)\]|([^\s:[\]/@,=]+)):(\d{1,5})$/.exec(value.trim());
  if (match === null) return invalid(problem);
  const host = match[1] ?? match[2] ?? "";
  const port = Number(match[3]);
  if (port < minPort || port > PORT_MAX) return invalid(problem);
  // Reject an invalid IPv6 address now, instead of failing when the node listens or connects.
  if (match[1] !== undefined && !isIPv6(host)) return invalid(problem);
  return valid({ host, port });
}

/** `host:port`, with brackets around an IPv6 address. */
export function formatAddress(address: Address): string {
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

/** Returns whether `host` means all interfaces. Such an address can be listened on but not connected to. */
export function isWildcard(host: string): boolean {
  return host === "0.0.0.0" || host === "::" || host === "*";
}

/** Returns whether `host` is reachable only from this machine. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.\d{1,3}){3}$/.test(host);
}

/** Describes the syntax of a list of address ranges. */
export const RANGES_FORM =
  "none, or a comma-separated list of addresses and ranges, such as 10.0.0.0/8,fd00::/8";

/** Parses IP addresses and CIDR ranges from a YAML list or a comma-separated string. */
export function parseRanges(value: unknown): Parsed<readonly AddressRange[]> {
  const parts: unknown = typeof value === "string" ? value.split(",") : value;
  const ranges: AddressRange[] = [];
  if (value === "none") return valid(ranges);
  if (!Array.isArray(parts) || parts.length === 0) return invalid(`must be ${RANGES_FORM}`);
  for (const part of parts) {
    const [, address = "", bits] = /^\s*([^/\s]+)(?:\/(\d{1,3}))?\s*$/.exec(String(part)) ?? [];
    const longest = isIPv6(address) ? 128 : 32;
    const prefix = bits === undefined ? longest : Number(bits);
    if (isIP(address) === 0 || prefix > longest) return invalid(`must be ${RANGES_FORM}`);
    ranges.push({ address, prefix });
  }
  return valid(ranges);
}

/** Parses a node's http or https URL, which must have no path. The result has no trailing slash. */
export function parseClientUrl(value: unknown): Parsed<string> {
  const problem = "must be a URL such as http://10.0.0.1:9324, with no path";
  if (typeof value !== "string" || !URL.canParse(value)) return invalid(problem);
  const url = new URL(value);
  if (url.protocol !== "http:" && url.protocol !== "https:") return invalid(problem);
  if (url.username !== "" || url.pathname !== "/" || url.search !== "" || url.hash !== "") {
    return invalid(problem);
  }
  return valid(url.origin);
}

/** Describes the syntax of one peer. */
export const PEER_FORM = "id@host:peerPort, or id@host:peerPort=http://host:clientPort";
const NODE_ID: NumberRange = { kind: "count", min: 1, max: PORT_MAX };

function parsePeer(value: unknown): Parsed<PeerConfig> {
  if (typeof value === "string") return parsePeerText(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    return invalid(`each must be ${PEER_FORM}`);
  }
  const fields: ReadonlyMap<string, unknown> = new Map(Object.entries(value));
  for (const key of fields.keys()) {
    if (key !== "id" && key !== "peerAddress" && key !== "clientUrl") {
      return invalid(`has an unknown key ${key}; a peer has id, peerAddress and clientUrl`);
    }
  }
  return makePeer(fields.get("id"), fields.get("peerAddress"), fields.get("clientUrl"));
}

function parsePeerText(text: string): Parsed<PeerConfig> {
  const match = /^([^@=]+)@([^@=]+)(?:=(.+))?$/.exec(text.trim());
  if (match === null) return invalid(`has "${text}"; each must be ${PEER_FORM}`);
  return makePeer(match[1], match[2], match[3]);
}

function makePeer(id: unknown, address: unknown, clientUrl: unknown): Parsed<PeerConfig> {
  const parsedId = parseNumber(id, NODE_ID);
  if (!parsedId.ok) return invalid(`has the id ${JSON.stringify(id)}; it ${parsedId.problem}`);
  const parsedAddress = parseAddress(address, 1);
  if (!parsedAddress.ok) {
    return invalid(`has the address ${JSON.stringify(address)}; it ${parsedAddress.problem}`);
  }
  if (isWildcard(parsedAddress.value.host)) {
    return invalid(
      `has the address ${formatAddress(parsedAddress.value)}, which no other node can dial; ` +
        "name the host or its address",
    );
  }
  if (clientUrl === undefined) {
    return valid({ id: parsedId.value, peerAddress: parsedAddress.value, clientUrl: undefined });
  }
  const parsedUrl = parseClientUrl(clientUrl);
  if (!parsedUrl.ok) return invalid(`has ${JSON.stringify(clientUrl)}; it ${parsedUrl.problem}`);
  return valid({
    id: parsedId.value,
    peerAddress: parsedAddress.value,
    clientUrl: parsedUrl.value,
  });
}

/** Parses peers from a comma-separated string, or from a YAML list of strings or mappings. */
export function parsePeers(value: unknown): Parsed<readonly PeerConfig[]> {
  const parts = typeof value === "string" ? value.split(",") : value;
  if (!Array.isArray(parts) || parts.length === 0) {
    return invalid(`must be a comma-separated list, each entry ${PEER_FORM}`);
  }
  const peers: PeerConfig[] = [];
  for (const part of parts) {
    const peer = parsePeer(part);
    if (!peer.ok) return peer;
    peers.push(peer.value);
  }
  return valid(peers);
}
