/** Reports the damage in a backup with the same words and exit code in every command. */
import { type BackupDamage, isDamaged } from "@kqueuey/server";
import { CommandExit, EXIT_CODE } from "../errors/exit-code.ts";
import { formatMessages } from "../render/table.ts";

/** Returns the lines that describe the damage of the backup called `subject`, or "" if it is known to have none. */
export function describeDamage(subject: string, damage: BackupDamage): string {
  const { lostMessages, lostByQueue = {}, problem } = damage;
  const lines = problem === undefined ? [] : [`${subject} is damaged: ${problem}`];
  if (lostMessages === undefined) {
    lines.push(`${subject} was not checked for lost messages, because that needs a newer kqueuey`);
  } else if (lostMessages > 0) {
    lines.push(
      `${subject} is damaged: ${formatMessages(lostMessages)} lost to corruption on the node`,
    );
    for (const [name, count] of Object.entries(lostByQueue))
      lines.push(`  ${name}: ${formatMessages(count)}`);
  }
  return lines.map((line) => `${line}\n`).join("");
}

/** Ends a command that has saved or restored a damaged backup with the exit code of a partial failure. */
export function exitIfDamaged(damage: BackupDamage): void {
  if (isDamaged(damage)) throw new CommandExit(EXIT_CODE.refused);
}
