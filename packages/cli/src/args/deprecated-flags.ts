/** Keeps the earlier spellings of renamed flags working. They do not appear in the help. */
import { type Command, Option } from "commander";

/** Adds a hidden alias for each entry of `renamed`, which maps a flag of the command to its earlier spelling. */
export function addDeprecatedFlags(
  command: Command,
  renamed: Readonly<Record<string, string>>,
): Command {
  for (const current of [...command.options]) {
    const earlier = renamed[current.long ?? ""];
    if (earlier === undefined) continue;
    const alias = new Option(`${earlier} <value>`, `deprecated alias of ${current.long}`);
    command.addOption(
      alias.hideHelp().argParser((text) => {
        const value = current.parseArg?.<unknown>(text, undefined) ?? text;
        command.setOptionValueWithSource(current.attributeName(), value, "cli");
        return value;
      }),
    );
  }
  return command;
}
