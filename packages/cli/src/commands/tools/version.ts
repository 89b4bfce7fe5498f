/** `kqueuey version`: prints the program's version. */
import type { Command } from "commander";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { packageVersion } from "../../version.ts";

/** Registers `kqueuey version`. */
export function addVersion(parent: Command, context: CliContext): void {
  parent
    .command("version")
    .summary("print the version")
    .description(
      "Prints the version of this program. With --json, also prints the version of Node.js.",
    )
    .option("--json", "print JSON")
    .addHelpText("after", exampleText(["kqueuey version", "kqueuey version --json | jq -r .node"]))
    .action((options: { readonly json: boolean | undefined }) => {
      const version = packageVersion();
      const json = { version, node: process.versions.node };
      print(context, options, { json, text: `${version}\n` });
    });
}
