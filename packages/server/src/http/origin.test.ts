/** Tests how a request's origin and client address are derived from the headers of trusted and untrusted proxies. */
import { expect, test } from "vitest";
import { parseRanges } from "../config/parse.ts";
import { Origins } from "./origin.ts";

const TRUSTED = "10.0.0.0/8,fd00::/8";

function originsOf(): Origins {
  const ranges = parseRanges(TRUSTED);
  if (!ranges.ok) throw new Error(ranges.problem);
  return new Origins(ranges.value);
}

function originOf(
  headers: Readonly<Record<string, string>>,
  remoteAddress = "10.1.2.3",
  local: { readonly localAddress?: string; readonly localPort?: number } = {},
): string {
  return originsOf().of({ headers, socket: { remoteAddress, ...local } });
}

const FORWARDED = { "x-forwarded-proto": "https", "x-forwarded-host": "queues.test" };

test.each<[string, string, string]>([
  ["10.255.0.1", "https://queues.test", "a trusted proxy"],
  ["::ffff:10.0.0.1", "https://queues.test", "a trusted proxy on a dual-stack socket"],
  ["fd12::1", "https://queues.test", "a trusted IPv6 proxy"],
  ["11.0.0.1", "http://node:9324", "an untrusted client"],
])("forwarding headers from %s yield the origin %s (%s)", (remote, origin) => {
  expect(originOf({ host: "node:9324", ...FORWARDED }, remote)).toBe(origin);
});

test.each<[Record<string, string>, string]>([
  [{ "x-forwarded-proto": "https" }, "https://node:9324"],
  [{ "x-forwarded-proto": "https,http", "x-forwarded-host": "a.test, b" }, "https://a.test"],
  [{ forwarded: "for=1.2.3.4;proto=https;host=a.test" }, "https://a.test"],
  [{ forwarded: 'for="[::1]:1, x";Host="a.test:8443";Proto=HTTPS, host=b' }, "https://a.test:8443"],
  [{ forwarded: "for=1.2.3.4, proto=https;host=b" }, "http://node:9324"],
  [{ "x-forwarded-proto": "javascript", "x-forwarded-host": "a/b?c" }, "http://node:9324"],
  [{ forwarded: "proto=https", "x-forwarded-proto": "http" }, "http://node:9324"],
  [{ forwarded: "proto=http", "x-forwarded-proto": "https" }, "http://node:9324"],
  [{ forwarded: "proto=https", "x-forwarded-proto": "https" }, "https://node:9324"],
  [{ host: "a.test:8080", "x-forwarded-host": "a.test" }, "http://a.test:8080"],
  [{ host: "a.test:9324", "x-forwarded-host": "a.test" }, "http://a.test"],
  [{ host: "a.test", "x-forwarded-host": "a.test", "x-forwarded-port": "8000" }, "http://a.test"],
  [{ "x-forwarded-host": "a.test", "x-forwarded-port": "8080" }, "http://a.test:8080"],
  [{ "x-forwarded-host": "a.test:81", "x-forwarded-port": "8080" }, "http://a.test:81"],
  [{ "x-forwarded-port": "443", ...FORWARDED }, "https://queues.test"],
  [{ host: "a b" }, "http://10.0.0.9:9324"],
  [{ "x-forwarded-prefix": "/queues/" }, "http://node:9324/queues"],
  [{ "x-forwarded-prefix": "/team, /queues", ...FORWARDED }, "https://queues.test/team/queues"],
  [{ "x-forwarded-prefix": "/" }, "http://node:9324"],
  [{ "x-forwarded-prefix": "//elsewhere.test" }, "http://node:9324"],
  [{ "x-forwarded-prefix": "queues?" }, "http://node:9324"],
])("the headers %j from a trusted proxy yield the origin %s", (headers, origin) => {
  const local = { localAddress: "::ffff:10.0.0.9", localPort: 9324 };
  expect(originOf({ host: "node:9324", ...headers }, "10.1.2.3", local)).toBe(origin);
});

test.each<[string | undefined, string, string]>([
  [undefined, "10.1.2.3", "10.1.2.3"],
  ["1.2.3.4", "10.1.2.3", "1.2.3.4"],
  ["6.6.6.6, 1.2.3.4, 10.9.9.9", "10.1.2.3", "1.2.3.4"],
  ["6.6.6.6, 1.2.3.4:5678", "10.1.2.3", "10.1.2.3"],
  ["10.9.9.9", "10.1.2.3", "10.1.2.3"],
  ["1.2.3.4", "11.0.0.1", "11.0.0.1"],
])(
  "x-forwarded-for %s from %s yields the client address %s",
  (forwardedFor, remoteAddress, caller) => {
    const headers = forwardedFor === undefined ? {} : { "x-forwarded-for": forwardedFor };
    expect(originsOf().callerOf({ headers, socket: { remoteAddress } })).toBe(caller);
  },
);

test("a request without a Host header gets the local address as its origin", () => {
  const local = { localAddress: "fd00::9", localPort: 9324 };
  expect(originOf({}, "10.1.2.3", local)).toBe("http://[fd00::9]:9324");
});
