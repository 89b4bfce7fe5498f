/** `kqueuey cluster secure`: enables authentication on a running cluster and creates the administrator's access key. */
import { randomBytes } from "node:crypto";
import type { Command } from "commander";
import { adminFor, withRecoveryAdvice } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import { targetOf } from "../../contexts/target.ts";
import type { CliContext } from "../../environment.ts";
import { renderNewKey } from "../key/format.ts";

interface Options extends ClusterOptions {
  readonly key: string;
}

/** Registers `kqueuey cluster secure`. */
export function addClusterSecure(parent: Command, context: CliContext): void {
  const command = parent
    .command("secure")
    .summary("enable authentication with access keys")
    .description(
      "Creates the administrator's access key, prints its secret once, and makes every node reject " +
        "requests without a valid access key. No restart is needed. Roll out keys to clients first " +
        "(`kqueuey key create`): credentials are ignored until authentication is enabled. " +
        "Nodes that connect over a network first need peerTlsDirectory or peerAuth: off.",
    )
    .option("--key <name>", "name of the administrator's access key", "admin");
  addClusterOptions(command, [
    "kqueuey cluster secure",
    "kqueuey cluster secure --key ops --json",
  ]).action(async (options: Options) => {
    // The secret is generated here, not by the server. If the server generated it and the response were lost,
    // authentication would be enabled with a secret that the operator does not have.
    const secret = randomBytes(SECRET_BYTES).toString("base64url");
    const call = adminFor(context, options).secureCluster(options.key, {
      secret,
      signal: context.signal,
    });
    const key = await withRecoveryAdvice(
      context,
      options,
      recoveryAdvice(options.key, secret),
      call,
    );
    const isPlaintext = targetOf(context, options).endpoints.some((url) => !/^https:/.test(url));
    const text = `Authentication is now required on every node.\n\n${renderNewKey(key)}\n${NEXT_STEP}${isPlaintext ? PLAINTEXT_WARNING : ""}`;
    print(context, options, { json: key, text });
  });
}

const SECRET_BYTES = 30;

function recoveryAdvice(id: string, secret: string): string {
  return `if authentication is now enabled, the administrator's access key is KQUEUEY_ACCESS_KEY=${id}:${secret}`;
}

const NEXT_STEP = `Give each application its own access key with limited rights:
  kqueuey key create shop --allow "send:orders-*"
`;
const PLAINTEXT_WARNING = `Access keys are sent in plaintext unless the nodes use TLS: see \`kqueuey certs\`.
`;
