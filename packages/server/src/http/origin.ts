/**
 * Determines the URL by which a client reached this node, so that the URLs in responses are reachable for that client.
 * The host normally comes from the Host header. A proxy that terminates TLS or rewrites the host reports the originals
 * in `Forwarded` (RFC 7239) or in `X-Forwarded-Proto`, `X-Forwarded-Host` and `X-Forwarded-Port`, and a stripped path
 * prefix in `X-Forwarded-Prefix`. Any client can forge these headers, so they are honoured only from trusted proxies.
 */
import type { IncomingHttpHeaders } from "node:http";
import { BlockList, isIP, isIPv6, type Socket } from "node:net";
import { RecentMap } from "@kqueuey/base";
import type { AddressRange } from "../config/parse.ts";

/** The parts of an HTTP/1.1 or HTTP/2 request that this module reads. */
export interface AddressedRequest {
  readonly headers: IncomingHttpHeaders;
  readonly socket: Pick<Socket, "remoteAddress" | "localAddress" | "localPort"> & {
    /** True on a TLS socket. */
    readonly encrypted?: boolean;
  };
}

/** What a trusted proxy reports about the original request. */
interface Forwarded {
  readonly proto?: string | undefined;
  readonly host?: string | undefined;
  readonly prefix?: string | undefined;
}

const PREFIX = /^(?:\/[\w.~%-]+)+$/;
const HOST = /^[\w.:[\]-]{1,255}$/;
/** Matches the first element of `Forwarded`, from the proxy nearest the client. A quoted comma is not a separator. */
const FIRST_ELEMENT = /^(?:[^",]|"[^"]*")*/;
const PARAMETER = /(?:^|;)\s*(proto|host)=(?:"([^"]*)"|([^\s;"]*))/gi;
/** The number of addresses for which the result of the proxy check is cached. */
const CHECKED_ADDRESSES_MAX = 256;

/** Resolves a request's origin, scheme and client address, taking trusted proxies into account. */
export class Origins {
  readonly #proxies = new BlockList();
  /** Each `BlockList.check` creates a native object, and a request through a proxy needs three checks. */
  readonly #checked = new RecentMap<string, boolean>(CHECKED_ADDRESSES_MAX);

  constructor(trustedProxies: readonly AddressRange[]) {
    for (const { address, prefix } of trustedProxies) {
      this.#proxies.addSubnet(address, prefix, familyOf(address));
    }
  }

  /**
   * The request's origin, such as `https://queues.example.org`, followed by the proxy's path prefix if there is one.
   */
  of(request: AddressedRequest): string {
    const { headers } = request;
    const reported = this.#forwarded(request);
    const host = usable(reported.host) ?? usable(headers.host ?? headers[":authority"]);
    return `${schemeOf(request, reported)}://${host ?? localAuthority(request)}${reported.prefix ?? ""}`;
  }

  isEncrypted(request: AddressedRequest): boolean {
    return schemeOf(request, this.#forwarded(request)) === "https";
  }

  /**
   * The client's address. Behind trusted proxies, it is the last address in `X-Forwarded-For` that is not a trusted
   * proxy.
   */
  callerOf(request: AddressedRequest): string | undefined {
    const { remoteAddress } = request.socket;
    const reported = request.headers["x-forwarded-for"];
    if (remoteAddress === undefined || reported === undefined || !this.#trusts(remoteAddress)) {
      return remoteAddress;
    }
    const addresses = String(reported)
      .split(",")
      .map((each) => each.trim());
    // Search from the end, because the client can forge every entry before the last untrusted address.
    const last = addresses.findLast((each) => isIP(each) === 0 || !this.#trusts(each));
    return last === undefined || isIP(last) === 0 ? remoteAddress : last;
  }

  #trusts(address: string): boolean {
    const cached = this.#checked.get(address);
    if (cached !== undefined) return cached;
    const isTrusted = this.#proxies.check(address, familyOf(address));
    this.#checked.set(address, isTrusted);
    return isTrusted;
  }

  #forwarded(request: AddressedRequest): Forwarded {
    const { headers } = request;
    const standard = headers["forwarded"];
    const proto = headers["x-forwarded-proto"];
    const host = headers["x-forwarded-host"];
    const prefix = headers["x-forwarded-prefix"];
    if ((standard ?? proto ?? host ?? prefix) === undefined) return {};
    const from = request.socket.remoteAddress;
    if (from === undefined || !this.#trusts(from)) return {};
    const forwarded = String(standard ?? "");
    return {
      proto: agreedProto(parameterOf(forwarded, "proto"), firstOf(proto)),
      host: parameterOf(forwarded, "host") ?? withPort(firstOf(host), request),
      prefix: prefix === undefined ? undefined : prefixOf(String(prefix)),
    };
  }
}

/**
 * A proxy that sets one of the two headers passes on the client's own value of the other, so the request counts as
 * encrypted only if both say so.
 */
function agreedProto(standard: string | undefined, legacy: string | undefined): string | undefined {
  if (standard === undefined || legacy === undefined) return standard ?? legacy;
  return standard.toLowerCase() === legacy.toLowerCase() ? standard : "http";
}

/** Adds the client's port to an `X-Forwarded-Host` that lacks it, as nginx's `$host` does. */
function withPort(host: string | undefined, request: AddressedRequest): string | undefined {
  if (host === undefined || /:\d+$/.test(host)) return host;
  const { headers, socket } = request;
  const port = firstOf(headers["x-forwarded-port"]);
  const direct = String(headers.host ?? headers[":authority"] ?? "");
  const [, directName, directPort] = /^(.*?)(?::(\d+))?$/.exec(direct) ?? [];
  // A `Host` with the same name is the client's own, unless the proxy has replaced it with this node's address.
  const isPreserved = directName?.toLowerCase() === host.toLowerCase();
  if (isPreserved && directPort !== String(socket.localPort)) return direct;
  return port === undefined || !/^(?!80$|443$)\d{1,5}$/.test(port) ? host : `${host}:${port}`;
}

function schemeOf({ socket }: AddressedRequest, reported: Forwarded): "http" | "https" {
  const own = socket.encrypted === true ? "https" : "http";
  return (reported.proto ?? own).toLowerCase() === "https" ? "https" : "http";
}

/** Joins the prefixes that the proxies stripped, starting with the proxy nearest the client. */
function prefixOf(list: string): string | undefined {
  const prefixes = list.split(",").map((each) => each.trim().replace(/\/+$/, ""));
  const prefix = prefixes.join("");
  return PREFIX.test(prefix) ? prefix : undefined;
}

function usable(host: string | string[] | undefined): string | undefined {
  return typeof host === "string" && HOST.test(host) ? host : undefined;
}

function parameterOf(forwarded: string, name: "proto" | "host"): string | undefined {
  const [first = ""] = FIRST_ELEMENT.exec(forwarded) ?? [];
  for (const [, found, quoted, plain] of first.matchAll(PARAMETER)) {
    if (found?.toLowerCase() === name) return quoted ?? plain;
  }
  return undefined;
}

function firstOf(list: string | string[] | undefined): string | undefined {
  return (typeof list === "object" ? list[0] : list)?.split(",", 1)[0]?.trim();
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}

/** The local address, for a client that sends no Host header, as HTTP/1.0 allows. */
function localAuthority({ socket }: AddressedRequest): string {
  const { localAddress = "localhost", localPort = 80 } = socket;
  const address = localAddress.replace(/^::ffff:(?=\d+\.)/, "");
  return `${isIPv6(address) ? `[${address}]` : address}:${localPort}`;
}
