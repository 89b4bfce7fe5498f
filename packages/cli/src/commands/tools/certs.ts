/** `kqueuey certs`: creates a private CA and TLS certificates for a cluster's nodes. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import type { KeyPair } from "../../certificates/authority.ts";
import {
  CERTIFICATE_DAYS,
  certificateNames,
  certifiedHosts,
  certifiedNodes,
  type NodeNames,
  parseNodeNames,
} from "../../certificates/node-names.ts";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { INSTALL_SCRIPT, isInstallScript } from "../../init/install-script.ts";
import { PRIVATE_KEYS_GITIGNORE } from "../../init/output-directory.ts";

interface Options {
  readonly out: string;
  readonly days: number;
  readonly json: boolean | undefined;
}

const DAYS_MAX = 3_650;
const DEFAULT_NODES = [1, 2, 3];
const NEW_CA_ADVICE =
  'No existing node or client trusts it. To renew certificates instead, pass the original folder with --out, or see "Lost workstation folder" in the manual.';

/** Registers `kqueuey certs`. */
export function addCerts(program: Command, context: CliContext): void {
  program
    .command("certs")
    .summary("create TLS certificates for a cluster's nodes")
    .description(
      "Creates one directory per node with the certificate that it presents to clients and peers. " +
        "The first run also creates a private CA, ca.crt, which signs them. Later runs reuse that CA " +
        "to renew certificates or to add nodes. A node keeps its names unless you list new ones. " +
        "Keep ca.key secret.",
    )
    .argument(
      "[nodes...]",
      "node ids, each optionally with its host names and addresses (default: the nodes in the output directory, or 1 2 3)",
    )
    .option("--out <path>", "output directory", "certs")
    .option("--days <count>", "validity period in days", parseDays, CERTIFICATE_DAYS)
    .option("--json", "print JSON")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey certs",
        "kqueuey certs 1=10.0.0.1 2=10.0.0.2 3=10.0.0.3,kq3.example.org",
        "kqueuey serve --client-tls-directory certs/node-1 --peer-tls-directory certs/node-1",
        "kqueuey queue list --ca-file certs/ca.crt --endpoint https://10.0.0.1:9324",
      ]),
    )
    .action((texts: readonly string[], options: Options) =>
      issue(context, parseNodeNames(texts), options),
    );
}

async function issue(
  context: CliContext,
  listed: readonly NodeNames[],
  options: Options,
): Promise<void> {
  const { issueCertificate, makeAuthority, requireUsableAuthority } = await import(
    "../../certificates/authority.ts"
  );
  const { compareWithMembers, updateClientTrust } = await import("../../certificates/renewal.ts");
  const nowMs = Date.now();
  const { out, days } = options;
  // A folder that already exists may hold other files, which must not be hidden from Git.
  if (mkdirSync(out, { recursive: true, mode: 0o700 }) !== undefined)
    write(join(out, ".gitignore"), PRIVATE_KEYS_GITIGNORE);
  const existing = readAuthority(out);
  const authority = existing ?? (await makeAuthority("KQueuey", nowMs));
  requireUsableAuthority(out, authority, nowMs);
  const former = listed.length === 0 ? await compareWithMembers(context, out, authority) : [];
  const created = planCertificates(out, listed).filter(({ node }) => !former.includes(node));
  writePair(out, { certificate: "ca.crt", key: "ca.key" }, authority);
  if (existing === undefined)
    context.err(`kqueuey: created a new CA, because ${out} had none. ${NEW_CA_ADVICE}\n`);
  const lines: string[] = [];
  for (const { node, directory, names } of created) {
    const dropped = (certifiedHosts(out, node) ?? []).filter((host) => !names.includes(host));
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const pair = await issueCertificate(authority, names, { nowMs, days });
    write(join(directory, "ca.crt"), authority.certificate);
    writePair(directory, { certificate: "tls.crt", key: "tls.key" }, pair);
    const note = dropped.length === 0 ? "" : `; it is no longer valid for ${dropped.join(", ")}`;
    lines.push(`created ${directory} for ${names.join(", ")}${note}`);
  }
  for (const node of former)
    lines.push(
      `skipped ${join(out, `node-${node}`)}, because node ${node} is neither a member nor invited`,
    );
  lines.push(...updateClientTrust(context, out, authority));
  // The script of an earlier release would refuse the renewed certificate, and a folder rebuilt from a node has none.
  const scripts = created
    .map(({ directory }) => join(directory, "install.sh"))
    .filter((path) =>
      existsSync(path)
        ? isInstallScript(readFileSync(path, "utf8"))
        : existsSync(join(path, "../kqueuey.service")),
    );
  for (const path of scripts) write(path, INSTALL_SCRIPT, 0o700);
  if (scripts.length > 0)
    lines.push(
      "\nCopy each member's folder to its machine, and run its install.sh. No node restarts.",
    );
  print(context, options, { json: created, text: `${lines.join("\n")}\n` });
}

/** Returns the certificates to issue. Nodes and names that the arguments leave open are those already in `out`. */
function planCertificates(
  out: string,
  listed: readonly NodeNames[],
): readonly { readonly node: number; readonly directory: string; readonly names: string[] }[] {
  const existing = certifiedNodes(out);
  const ids = existing.length > 0 ? existing : DEFAULT_NODES;
  const nodes = listed.length > 0 ? listed : ids.map((id) => ({ id, hosts: [] }));
  return nodes.map(({ id, hosts }) => {
    const directory = join(out, `node-${id}`);
    const kept = hosts.length === 0 && existing.includes(id) ? certifiedHosts(out, id) : hosts;
    if (kept === undefined) {
      const text = `the names in ${join(directory, "tls.crt")} cannot be read: list them, as in ${id}=10.0.0.1`;
      throw new UsageError(text);
    }
    return { node: id, directory, names: certificateNames(id, kept) };
  });
}

function parseDays(text: string): number {
  const days = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (days >= 1 && days <= DAYS_MAX) return days;
  throw new InvalidArgumentError(`It must be a whole number from 1 to ${DAYS_MAX}.`);
}

/**
 * Reads the existing CA, if there is one. Throws if a file of it is missing although the other one or a node's
 * certificate exists, because running nodes would not trust a newly created CA.
 */
function readAuthority(out: string): KeyPair | undefined {
  const [certificate, key] = [join(out, "ca.crt"), join(out, "ca.key")];
  if (!existsSync(certificate) && !existsSync(key) && certifiedNodes(out).length === 0)
    return undefined;
  if (!existsSync(certificate) || !existsSync(key)) {
    const missing = existsSync(key) ? certificate : key;
    throw new UsageError(
      `${missing} is missing: restore it, or choose an empty directory with --out`,
    );
  }
  return { certificate: readFileSync(certificate, "utf8"), key: readFileSync(key, "utf8") };
}

function writePair(
  directory: string,
  names: { readonly certificate: string; readonly key: string },
  pair: KeyPair,
): void {
  // A node that reloads between the two writes sees a mismatched pair. That is harmless: it loads both files again a
  // moment later.
  write(join(directory, names.key), pair.key);
  write(join(directory, names.certificate), pair.certificate);
}

function write(path: string, text: string, mode = 0o600): void {
  writeFileSync(`${path}.new`, `${text.trimEnd()}\n`, { mode });
  renameSync(`${path}.new`, path);
}
