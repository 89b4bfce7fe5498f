/**
 * Determines the nodes and names that `kqueuey certs` certifies: from its arguments (`1`, or
 * `1=10.0.0.1,kq1.example.org`) and from the certificates that it renews.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { join } from "node:path";
import { UsageError } from "../args/usage-error.ts";

/** A node and the names that its certificate must cover. */
export interface NodeNames {
  readonly id: number;
  /** The host names and addresses at which clients and peers reach the node. */
  readonly hosts: readonly string[];
}

/** The default validity period of a node's certificate. */
export const CERTIFICATE_DAYS = 730;

const HOST = /^(\*\.)?[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$/i;

/** Parses the arguments. Throws a UsageError for a malformed or repeated node. */
export function parseNodeNames(texts: readonly string[]): readonly NodeNames[] {
  const nodes = texts.map((text) => {
    const [id = "", hosts = ""] = text.split("=", 2);
    const list = hosts.split(",").map((host) => host.trim().replace(/^\[(.*)\]$/, "$1"));
    const named = list.filter((host) => host !== "");
    const isId = /^\d{1,5}$/.test(id) && Number(id) >= 1 && Number(id) <= 65_535;
    const invalidHost = named.find((host) => isIP(host) === 0 && !HOST.test(host));
    if (!isId || invalidHost !== undefined) {
      const what = isId
        ? `"${invalidHost}" is not a host name or IP address`
        : `"${id}" is not a node id`;
      throw new UsageError(`${what}: write 1=10.0.0.1,kq1.example.org, without ports`);
    }
    return { id: Number(id), hosts: named };
  });
  const ids = nodes.map(({ id }) => id);
  const twice = ids.find((id, at) => ids.indexOf(id) !== at);
  if (twice !== undefined) throw new UsageError(`node ${twice} is listed twice`);
  return nodes;
}

/** Returns the ids of the nodes that have a certificate in the output directory, in ascending order. */
export function certifiedNodes(out: string): readonly number[] {
  return readdirSync(out)
    .filter((name) => /^node-[1-9]\d*$/.test(name) && existsSync(join(out, name, "tls.crt")))
    .map((name) => Number(name.slice("node-".length)))
    .sort((a, b) => a - b);
}

/** Returns the host names and addresses of a node's existing certificate, or undefined if it cannot be read. */
export function certifiedHosts(out: string, id: number): readonly string[] | undefined {
  try {
    const pem = readFileSync(join(out, `node-${id}`, "tls.crt"));
    return (new X509Certificate(pem).subjectAltName ?? "").split(", ").flatMap((entry) => {
      const host = /^(?:DNS|IP Address):(.+)$/.exec(entry)?.[1];
      return host === undefined ? [] : [canonicalHost(host)];
    });
  } catch {
    return undefined;
  }
}

/** Returns all names for a node's certificate: the name that its peers verify, its hosts, and the loopback names. */
export function certificateNames(id: number, hosts: readonly string[]): string[] {
  return [...new Set([`node-${id}`, ...hosts.map(canonicalHost), "localhost", "127.0.0.1", "::1"])];
}

/** Shortens an IPv6 address, so that equal addresses compare equal. */
export function canonicalHost(host: string): string {
  return isIP(host) === 6 ? new SocketAddress({ address: host, family: "ipv6" }).address : host;
}
