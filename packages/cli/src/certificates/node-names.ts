/** Parses the node arguments of `kqueuey certs`: `1`, or `1=10.0.0.1,kq1.example.org`. */
import { isIP } from "node:net";
import { UsageError } from "../args/usage-error.ts";

/** A node and the names that its certificate must cover. */
export interface NodeNames {
  readonly id: number;
  /** The host names and addresses at which clients and peers reach the node. */
  readonly hosts: readonly string[];
}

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
