/** Finds out which nodes a renewal of certificates concerns, and which clients do not trust its CA yet. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { adminFor } from "../cluster/admin-command.ts";
import { readContexts } from "../contexts/contexts-file.ts";
import type { CliContext } from "../environment.ts";
import { shellWord } from "../render/shell-word.ts";
import { certificatesIn, type KeyPair, trustsAuthority } from "./authority.ts";
import { certifiedNodes } from "./node-names.ts";

const MEMBERS_TIMEOUT_MS = 3_000;

/**
 * Returns the nodes in a folder from `kqueuey init` that are neither members nor invited. Returns none if the cluster
 * does not respond, because a renewal must also work after the certificates have expired.
 */
export async function findFormerNodes(
  context: CliContext,
  out: string,
): Promise<readonly number[]> {
  if (!existsSync(join(out, "admin.key"))) return [];
  const names = caFilesOf(context).flatMap(([name, file]) =>
    file === resolve(out, "ca.crt") ? [name] : [],
  );
  if (names.length === 0) return [];
  try {
    // Several contexts may lead to different clusters with this CA, such as the original and a restored copy.
    const options = { endpoint: undefined, json: undefined, timeout: MEMBERS_TIMEOUT_MS };
    const request = { signal: context.signal };
    const clusters = await Promise.all(
      names.map((name) =>
        adminFor(context, { ...options, context: name }, () => undefined).listMembers(request),
      ),
    );
    const current = clusters.flatMap(({ nodes, invitations }) => [
      ...nodes.map(({ id }) => id),
      ...invitations.map(({ node }) => node),
    ]);
    return certifiedNodes(out).filter((id) => !current.includes(id));
  } catch {
    context.signal.throwIfAborted();
    return [];
  }
}

/** Updates the CA file of the Prometheus job, and returns the steps that make all known clients trust the CA. */
export function updateClientTrust(
  context: CliContext,
  out: string,
  authority: KeyPair,
): readonly string[] {
  const steps: string[] = [];
  const jobFile = join(out, "prometheus", "ca.crt");
  if (existsSync(jobFile) && readIfPossible(jobFile).trim() !== authority.certificate.trim()) {
    writeFileSync(jobFile, authority.certificate);
    steps.push(`The CA has changed: first copy ${shellWord(jobFile)} to Prometheus.`);
  }
  const bundle = new Set(certificatesIn(authority.certificate).map((each) => each.fingerprint256));
  for (const [name, file] of caFilesOf(context)) {
    const trusted = readIfPossible(file);
    const isSameCluster = certificatesIn(trusted).some((each) => bundle.has(each.fingerprint256));
    if (isSameCluster && !trustsAuthority(trusted, authority))
      steps.push(
        `The context ${name} does not trust the new CA: first add it to ${shellWord(file)}.`,
      );
  }
  return steps;
}

/** Returns each context's name and CA file. An unreadable contexts file must not prevent a renewal. */
function caFilesOf(context: CliContext): readonly (readonly [string, string])[] {
  try {
    return [...readContexts(context).caFiles];
  } catch {
    return [];
  }
}

function readIfPossible(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
