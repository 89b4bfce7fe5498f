/** The completion scripts for bash, zsh and fish. They call `kqueuey complete`, so they never become outdated. */
import type { Candidate } from "./candidates.ts";

/** The supported shells. */
export const SHELLS = ["bash", "zsh", "fish"] as const;
/** The name of a supported shell. */
export type Shell = (typeof SHELLS)[number];

/** Printed instead of candidates to tell the script to use the shell's own file name completion. */
export const FILES = ":files";

const BASH = `# kqueuey completion bash: load it with  source <(kqueuey completion bash)
_kqueuey() {
  local IFS=$'\\n'
  COMPREPLY=($(kqueuey complete bash -- "\${COMP_LINE:0:COMP_POINT}" 2>/dev/null))
  if [[ \${COMPREPLY[0]} == ${FILES} ]]; then
    COMPREPLY=()
    # Bash 3.2, which macOS ships, has no compopt.
    compopt -o default 2>/dev/null ||
      COMPREPLY=($(compgen -f -- "$2" | while read -r file; do printf '%q\\n' "$file"; done))
  elif [[ \${COMPREPLY[0]} == *= ]]; then
    compopt -o nospace 2>/dev/null
  fi
}
complete -F _kqueuey kqueuey
`;

const ZSH = `#compdef kqueuey
# kqueuey completion zsh: load it with  source <(kqueuey completion zsh)
_kqueuey() {
  local -a found
  found=("\${(@f)$(kqueuey complete zsh -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ \${found[1]} == ${FILES} ]]; then
    _files
  elif [[ -n \${found[1]} ]]; then
    _describe kqueuey found
  fi
}
if [[ \${funcstack[1]} == _kqueuey ]]; then
  _kqueuey "$@"
else
  compdef _kqueuey kqueuey
fi
`;

const FISH = `# kqueuey completion fish: load it with  kqueuey completion fish | source
function __kqueuey_complete
  set -l typed (commandline -opc)
  set -e typed[1]
  set -l current (commandline -ct)
  set -l found (kqueuey complete fish -- $typed "$current" 2>/dev/null)
  if test "$found[1]" = "${FILES}"
    __fish_complete_path "$current"
  else
    printf '%s\\n' $found
  end
end
complete -c kqueuey -f -a '(__kqueuey_complete)'
`;

/** The completion script of each shell. */
export const SCRIPTS: Readonly<Record<Shell, string>> = { bash: BASH, zsh: ZSH, fish: FISH };

/** Returns the words up to the cursor, given the arguments that the shell's script passed. */
export function typedWords(shell: Shell, given: readonly string[]): readonly string[] {
  // Bash splits words at : and =, so its script passes the whole line instead.
  return shell === "bash" ? splitLine(given[0] ?? "").slice(1) : given;
}

/** Splits a line approximately as a shell does. After a trailing space, the last word is empty. */
function splitLine(line: string): readonly string[] {
  const words = line.match(/(?:[^\s"'\\]|\\.?|"(?:[^"\\]|\\.)*"?|'[^']*'?)+/gs) ?? [];
  const plain = words.map((word) => word.replace(/\\(.)|["']/gs, "$1"));
  const assigned = plain.findIndex((word) => !/^\w+=/.test(word));
  return [...plain.slice(Math.max(assigned, 0)), ...(/(^|\s)$/.test(line) ? [""] : [])];
}

/** Formats one candidate for the shell. `current` is the word under the cursor. */
export function renderCandidate(shell: Shell, candidate: Candidate, current: string): string {
  const { value, description } = candidate;
  const [text = ""] = description.split(/[\n\t]/);
  switch (shell) {
    case "bash":
      // Bash replaces only the text after the last : or =.
      return value.slice(current.search(/[^:=]*$/));
    case "zsh":
      return `${value.replaceAll(":", "\\:")}${text === "" ? "" : `:${text}`}`;
    case "fish":
      return `${value}\t${text}`;
  }
}
