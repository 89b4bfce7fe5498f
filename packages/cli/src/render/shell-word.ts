/** Quotes the words of commands that are printed for the user to run. */

/** Quotes a word for the shell, because paths may contain spaces. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
