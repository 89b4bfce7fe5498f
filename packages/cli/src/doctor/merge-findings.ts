/**
 * Merges the findings of the nodes, so that `kqueuey doctor` counts one cause as one problem. A problem that several
 * nodes share is reported once, and a consequence is appended to its cause. The worst severity does not change.
 */
import { type Finding, worstOf } from "./finding.ts";

/** The possible causes of each kind of finding, the most fundamental first. */
const CAUSES: ReadonlyMap<string | undefined, readonly string[]> = new Map([
  ["backup.late", ["backup.failed"]],
  ["backup.missing", ["backup.failed"]],
  ["disk.tight", ["disk.full"]],
  ["disk.low", ["disk.full", "disk.tight"]],
]);

/** Matches a text whose subject is the node, such as "has a full disk", unlike "its event loop stalled". */
const LEADING_VERB = /^(?!its |checked )([a-z]+(s|ed)|cannot|could|found|ran) /;

/** One finding, with all the nodes that report it. */
interface Problem extends Finding {
  readonly nodes: readonly string[];
}

/** Separates the findings about nodes and topics from those about the cluster or the queues, which nodes may repeat. */
export function splitBySubject(
  findings: readonly Finding[],
): Readonly<Record<"ofNodes" | "ofTopics" | "shared", readonly Finding[]>> {
  const ofNodes = findings.filter(({ where }) => where.startsWith("node "));
  const ofTopics = findings.filter(({ topic }) => topic !== undefined);
  const shared = findings.filter((each) => !ofNodes.includes(each) && !ofTopics.includes(each));
  return {
    ofNodes,
    ofTopics,
    shared: [...new Map(shared.map((each) => [each.what, each])).values()],
  };
}

/** Returns the merged problems, followed by the other findings. */
export function mergeNodeFindings(findings: readonly Finding[]): readonly Finding[] {
  const byKey = new Map<string, Problem>();
  for (const finding of findings.filter(({ severity }) => severity !== "ok")) {
    const known = byKey.get(keyOf(finding)) ?? { ...finding, nodes: [] };
    byKey.set(keyOf(finding), { ...known, nodes: [...known.nodes, finding.where] });
  }
  const problems = [...byKey.values()];
  const roots = problems.map((problem) => rootCauseOf(problem, problems));
  const merged = [...new Set(roots)].map((root) => {
    const parts = [root, ...problems.filter((each, at) => each !== root && roots[at] === root)];
    const isLocal = new Set(parts.flatMap(({ nodes }) => nodes)).size === 1;
    const texts = parts.map(({ nodes, what }) => (isLocal ? what : withNodes(nodes, what)));
    const { nodes: _nodes, ...finding } = root;
    const where = isLocal ? root.where : "cluster";
    return { ...finding, severity: worstOf(parts), where, what: texts.join("; ") };
  });
  return [...merged, ...findings.filter(({ severity }) => severity === "ok")];
}

/** Names the nodes in a finding's text. The text is written for one node, so several become a singular subject. */
function withNodes(nodes: readonly string[], what: string): string {
  const ids = [...new Set(nodes)].map((node) => node.replace("node ", ""));
  const list = new Intl.ListFormat("en-GB").format(ids);
  const subject = ids.length === 1 ? `node ${list}` : `each of nodes ${list}`;
  return LEADING_VERB.test(what) ? `${subject} ${what}` : `on ${subject}, ${what}`;
}

/** Nodes describe the same problem with backups using different ages and file names, which the key omits. */
function keyOf(finding: Finding): string {
  const { severity, what, next } = finding;
  const text = isAboutBackups(finding) ? what.replace(/(\bE[A-Z]+):.*|\d+/gs, "$1") : what;
  return [severity, text, next].join("\n");
}

function rootCauseOf(problem: Problem, all: readonly Problem[]): Problem {
  // All nodes share the backup location, whereas a disk affects only its own node.
  const cause = (CAUSES.get(problem.kind) ?? [])
    .flatMap((kind) => all.filter((each) => each.kind === kind))
    .find(
      ({ nodes }) => isAboutBackups(problem) || problem.nodes.every((node) => nodes.includes(node)),
    );
  return cause === undefined ? problem : rootCauseOf(cause, all);
}

function isAboutBackups({ kind }: Finding): boolean {
  return kind?.startsWith("backup.") === true;
}
