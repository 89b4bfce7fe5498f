/**
 * Summarises the event trace of a failed run: the faults and their effects, up to the first violation. Identical events
 * on several nodes at about the same time are merged into one line, and skipped faults are omitted.
 */
import { FAULT_PREFIX, FRAME_PREFIX, VIOLATION_PREFIX } from "./timeline.ts";

const LINE = /^(\d+(?:\.\d+)?) (\S+) (.*)$/s;
/** Identical events within this many ms are merged. */
const TOGETHER_MS = 60;
const WIDTH_MAX = 160;

/** Trace lines that add nothing to the other lines. */
const NOISE: readonly RegExp[] = [
  new RegExp(`^${FAULT_PREFIX}`),
  new RegExp(`^${FRAME_PREFIX}`),
  /^skipped /,
  /^pre-candidate of /,
  /^follower of term \d+, leader 0$/,
  /^leadership transfer: requested$/,
];

interface SummaryEvent {
  readonly atMs: number;
  readonly nodes: string[];
  readonly what: string;
}

/** Returns the last `linesMax` lines of the summary. */
export function summariseTrace(trace: readonly string[], linesMax: number): string[] {
  const events: SummaryEvent[] = [];
  for (const line of trace) {
    const [, at, node, text] = LINE.exec(line) ?? [];
    if (at === undefined || node === undefined || text === undefined) continue;
    const isViolation = text.startsWith(VIOLATION_PREFIX);
    if (!isViolation && NOISE.some((each) => each.test(text))) continue;
    add(events, { atMs: Number(at), nodes: [node], what: isViolation ? text : rephrase(text) });
    if (isViolation) break;
  }
  const left = events.slice(-linesMax).map(render);
  const omitted = events.length - left.length;
  return omitted > 0 ? [`(${omitted} earlier events omitted)`, ...left] : left;
}

function add(events: SummaryEvent[], event: SummaryEvent): void {
  const [node = "-"] = event.nodes;
  for (let at = events.length - 1; at >= 0; at--) {
    const known = events[at];
    if (known === undefined || event.atMs - known.atMs > TOGETHER_MS) break;
    if (known.what === event.what && !known.nodes.includes(node)) {
      known.nodes.push(node);
      return;
    }
    // Never reorder the events of one node.
    if (known.nodes.includes(node)) break;
  }
  events.push(event);
}

/** Rewrites role changes and log events in a more readable form. */
function rephrase(text: string): string {
  const [, role, term, leader] = /^(\S+) of term (\d+), leader (\d+)$/.exec(text) ?? [];
  if (role === "leader") return `leads term ${term}`;
  if (role === "candidate") return `campaigns in term ${term}`;
  if (role === "follower") return `follows node ${leader} in term ${term}`;
  const [, event, fields] = /^([a-z-]+\.[a-z-]+) (\{.*\})$/s.exec(text) ?? [];
  if (event === undefined || fields === undefined) return text;
  const details = fields
    .slice(1, -1)
    .replaceAll('"', "")
    .replaceAll(",", ", ")
    .replaceAll(":", " ");
  return `logs ${event}${details === "" ? "" : `: ${details}`}`;
}

function render({ atMs, nodes, what }: SummaryEvent): string {
  const [first = "-"] = nodes;
  const many = [...nodes].sort().join(", ");
  const subject = first === "-" ? "" : `${nodes.length > 1 ? "nodes" : "node"} ${many}: `;
  const mark = what.startsWith(VIOLATION_PREFIX) ? "!!" : "  ";
  const text = `${subject}${what}`;
  const short = text.length <= WIDTH_MAX || mark === "!!" ? text : `${text.slice(0, WIDTH_MAX)} …`;
  return `${mark} ${(atMs / 1_000).toFixed(3).padStart(8)} s  ${short}`;
}
