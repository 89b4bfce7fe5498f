/** `kqueuey key rotate`, `revoke` and `reseal`: replace, revoke and re-encrypt the secrets of access keys. */
import { type Command, Option } from "commander";
import { parseDuration } from "../../args/values.ts";
import { adminFor, withRecoveryAdvice } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderNewKey } from "./format.ts";

interface RotateOptions extends ClusterOptions {
  readonly keepOld: number;
}

/** Registers `kqueuey key rotate`. */
export function addKeyRotate(parent: Command, context: CliContext): void {
  const command = parent
    .command("rotate")
    .summary("rotate an access key's secret")
    .description(
      "Creates a new secret for an access key and prints it once. The old secret stays valid for a grace period, so that clients can be updated one at a time.",
    )
    .argument("<name>", "access key name")
    .addOption(
      new Option(
        "--keep-old <time>",
        "how long the old secret stays valid; 0 revokes it immediately",
      )
        .argParser(parseDuration)
        .default(DAY_MS, "1d"),
    );
  addClusterOptions(command, [
    "kqueuey key rotate shop",
    "kqueuey key rotate shop --keep-old 7d",
    "kqueuey key rotate shop --keep-old 0",
  ]).action(async (id: string, options: RotateOptions) => {
    const advice =
      "rotate the key again within a minute: the secret that clients use then stays valid, and the " +
      `lost one is dropped. After that minute, if \`kqueuey key show ${id}\` shows a new secret, ` +
      "rotating again revokes the clients' secret: move them to another access key first";
    const call = adminFor(context, options).rotateKey(id, {
      keepOldMs: options.keepOld,
      signal: context.signal,
    });
    const key = await withRecoveryAdvice(context, options, advice, call);
    print(context, options, { json: key, text: renderNewKey(key) });
  });
}

const DAY_MS = 86_400_000;

/** Registers `kqueuey key revoke`. */
export function addKeyRevoke(parent: Command, context: CliContext): void {
  const command = parent
    .command("revoke")
    .summary("revoke an access key")
    .description("Revokes an access key. Each node rejects it once it has applied the change.")
    .argument("<name>", "access key name");
  addClusterOptions(command, ["kqueuey key revoke shop"]).action(
    async (id: string, options: ClusterOptions) => {
      const { auth } = await adminFor(context, options).revokeKey(id, { signal: context.signal });
      print(context, options, { json: { revoked: id, auth }, text: `${id} is revoked\n` });
    },
  );
}

/** Registers `kqueuey key reseal`. */
export function addKeyReseal(parent: Command, context: CliContext): void {
  const command = parent
    .command("reseal")
    .summary("re-encrypt all secrets with the first key in sealingKeyFile")
    .description(
      "Re-encrypts the secrets of all access keys with the encryption key on the first line of the node's sealingKeyFile. The other lines can then be removed. Clients are not affected.",
    );
  addClusterOptions(command, ["kqueuey key reseal"]).action(async (options: ClusterOptions) => {
    const response = await adminFor(context, options).resealKeys({ signal: context.signal });
    const text = `re-encrypted the secrets of ${response.resealed} access keys\n`;
    print(context, options, { json: response, text });
  });
}
