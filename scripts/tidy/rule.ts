/** The interface of a repository rule: its input and its findings. */

/** One text file of the repository. */
export interface RepoFile {
  /** Relative to the root, with `/`. */
  readonly path: string;
  readonly text: string;
}

/** The repository's contents in memory, so that every rule can be tested on a fake repository. */
export interface Repo {
  /** The text files, except generated ones. */
  readonly files: readonly RepoFile[];
  /** Every path, binary and generated files included, with its length in bytes. */
  readonly sizes: ReadonlyMap<string, number>;
}

/** One violation of a rule. */
export interface Finding {
  readonly path: string;
  /** 1-based; 0 when the whole file is meant. */
  readonly line: number;
  /** What is wrong and what to do instead. */
  readonly message: string;
}

export interface Rule {
  readonly name: string;
  check(repo: Repo): Finding[];
}

/** Runs `rules` over `repo`, and returns the findings with the name of their rule. */
export function runRules(
  repo: Repo,
  rules: readonly Rule[],
): (Finding & { readonly rule: string })[] {
  return rules.flatMap((rule) =>
    rule.check(repo).map((finding) => ({ ...finding, rule: rule.name })),
  );
}

/** The lines of `file` that match, 1-based. */
export function matchingLines(file: RepoFile, pattern: RegExp): number[] {
  const lines: number[] = [];
  file.text.split("\n").forEach((line, index) => {
    if (pattern.test(line)) lines.push(index + 1);
  });
  return lines;
}
