/**
 * Reads connection parameters as libpq does: from a connection string, then from its service, and then from the `PG*`
 * variables. The parser of `pg` knows neither keyword/value strings nor several hosts. Where it gives a URL another
 * meaning than libpq, as for `+` and `ssl=true`, that meaning is kept, because deployed URLs depend on it.
 *
 * No error repeats a value from the string, because a misplaced password could be part of it.
 */
import { unescape as percentDecode } from "node:querystring";
import { UsageError } from "../../args/usage-error.ts";
import { type Environment, readService } from "./user-files.ts";

/** The keywords that the relay reads, each with the variable that supplies its default. */
const KEYWORDS = [
  ["host", "PGHOST"],
  ["hostaddr", "PGHOSTADDR"],
  ["port", "PGPORT"],
  ["dbname", "PGDATABASE"],
  ["user", "PGUSER"],
  ["password", "PGPASSWORD"],
  ["passfile", "PGPASSFILE"],
  ["service", "PGSERVICE"],
  ["options", "PGOPTIONS"],
  ["application_name", "PGAPPNAME"],
  ["fallback_application_name"],
  ["connect_timeout", "PGCONNECT_TIMEOUT"],
  ["query_timeout"],
  ["keepalives"],
  ["keepalives_idle"],
  ["target_session_attrs", "PGTARGETSESSIONATTRS"],
  ["channel_binding", "PGCHANNELBINDING"],
  ["require_auth", "PGREQUIREAUTH"],
  ["requirepeer", "PGREQUIREPEER"],
  ["requiressl", "PGREQUIRESSL"],
  ["gssencmode", "PGGSSENCMODE"],
  ["sslmode", "PGSSLMODE"],
  ["sslnegotiation", "PGSSLNEGOTIATION"],
  ["sslrootcert", "PGSSLROOTCERT"],
  ["sslcert", "PGSSLCERT"],
  ["sslcertmode", "PGSSLCERTMODE"],
  ["sslkey", "PGSSLKEY"],
  ["sslpassword"],
  ["sslcrl", "PGSSLCRL"],
  ["sslcrldir", "PGSSLCRLDIR"],
  ["sslsni", "PGSSLSNI"],
  ["ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"],
  ["ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"],
] as const;

/** The other keywords of libpq, which are accepted and have no effect. */
const IGNORED_KEYWORDS = [
  "client_encoding",
  "gssdelegation",
  "gsslib",
  "keepalives_count",
  "keepalives_interval",
  "krbsrvname",
  "load_balance_hosts",
  "max_protocol_version",
  "min_protocol_version",
  "replication",
  "sslcompression",
  "tcp_user_timeout",
];

/** The values of `sslmode`. `no-verify` comes from `pg`, and means TLS without any verification. */
export const SSL_MODES = [
  "disable",
  "allow",
  "prefer",
  "no-verify",
  "require",
  "verify-ca",
  "verify-full",
] as const;

/** The parameters that have a value, by their libpq keywords. */
export type ConnectionParameters = Partial<Record<(typeof KEYWORDS)[number][0], string>>;

const URL_SCHEME = /^postgres(ql)?:\/\//;
/** A password may contain an unescaped `@` or `?`, and a query parameter may contain an `@`. */
const URL_CREDENTIALS = /^(?:(?!\?\w+=)[^/])*@/;
const KEYWORD_AND_VALUE = /\s*(\w+)\s*=\s*(?:'((?:\\.|[^\\'])*)'|(?![\s'])((?:\\.|[^\\\s])*))/gsy;

/** Resolves a URL, a keyword/value string or the name of a database. Throws a `UsageError` if it is malformed. */
export function readParameters(text: string, env: Environment): ConnectionParameters {
  const given = URL_SCHEME.test(text) ? parseUrl(text) : parseKeywords(text);
  const serviceName = given.get("service") ?? env["PGSERVICE"];
  const service = serviceName ? checkKeywords(readService(serviceName, env)) : undefined;
  const parameters: ConnectionParameters = {};
  for (const [keyword, variable] of KEYWORDS) {
    const value = given.get(keyword) ?? service?.get(keyword) ?? (variable && env[variable]);
    if (value) parameters[keyword] = value;
  }
  return parameters;
}

/** Unknown query parameters are allowed, because applications share their URL with tools that add their own. */
function parseUrl(text: string): Map<string, string> {
  const url = text.replace(URL_SCHEME, "").replace(/[\t\r\n]/g, "");
  const credentials = URL_CREDENTIALS.exec(url)?.[0] ?? "";
  const [user = "", ...password] = credentials.slice(0, -1).split(":");
  const [, authority = "", dbname = "", query = ""] =
    /^([^/?#]*)\/?([^?#]*)([^#]*)/.exec(url.slice(credentials.length)) ?? [];
  const hosts = authority.split(",").map((host) => /^(?:\[(.*)\]|([^:]*)):?(.*)/.exec(host) ?? []);
  const parts = Object.entries({
    user,
    password: password.join(":"),
    dbname,
    host: hosts.map(([, bracketed, plain]) => bracketed ?? plain).join(),
    port: hosts.map((match) => match[3]).join(),
  }).map(([keyword, value]) => [keyword, percentDecode(value)] as const);
  const given = new Map(
    [...parts, ...new URLSearchParams(query)].filter(([, value]) => value !== ""),
  );
  const sslmode = sslModeOfUrl(given);
  return sslmode === undefined ? given : given.set("sslmode", sslmode);
}

/** A URL that asks for TLS without a valid `sslmode` gets full verification, as it does from `pg`. */
function sslModeOfUrl(given: ReadonlyMap<string, string>): string | undefined {
  const sslmode = given.get("sslmode");
  if (sslmode !== undefined) return SSL_MODES.find((mode) => mode === sslmode) ?? "verify-full";
  if (["sslrootcert", "sslcert", "sslkey"].some((keyword) => given.has(keyword)))
    return "verify-full";
  const ssl = given.get("ssl");
  if (ssl === undefined || ssl === "no-verify") return ssl;
  return ssl === "0" || ssl === "false" ? "disable" : "verify-full";
}

function parseKeywords(text: string): Map<string, string> {
  if (/^[^=:@]+$/.test(text)) return new Map([["dbname", text]]);
  if (text.replace(KEYWORD_AND_VALUE, "").trim() !== "")
    throw new UsageError(
      '--database must be a URL such as postgres://user@host/shop, or a string such as "host=db dbname=shop"',
    );
  const given = new Map<string, string>();
  for (const [, keyword = "", quoted, plain = ""] of text.matchAll(KEYWORD_AND_VALUE))
    given.set(keyword, (quoted ?? plain).replace(/\\(.)/gs, "$1"));
  return checkKeywords(given);
}

function checkKeywords(given: Map<string, string>): Map<string, string> {
  for (const name of given.keys())
    if (!KEYWORDS.some(([keyword]) => keyword === name) && !IGNORED_KEYWORDS.includes(name))
      throw new UsageError(
        `"${name}" is not a PostgreSQL connection parameter; check its spelling`,
      );
  return given;
}
