/** Issues the TLS certificates of a system's servers. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Program } from "../../../test/system/harness/node-process.ts";

/** Writes a CA and the folders `node-1` to `node-3` into `folder`, and returns the certificate of the CA. */
export async function issueCertificates(folder: string): Promise<string> {
  const nodes = [1, 2, 3].map((id) => `${id}=127.0.0.1`);
  const program = new Program(["certs", ...nodes, "--out", folder]);
  if ((await program.ended()).code !== 0)
    throw new Error(`kqueuey certs failed: ${program.output}`);
  return readFileSync(join(folder, "ca.crt"), "utf8");
}
