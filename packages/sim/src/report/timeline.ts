/**
 * Formats a trace for reading, with the virtual time in seconds, the node and the event. Faults and violations are
 * marked in the margin.
 */
import type { BasePlan } from "../plan.ts";

/** The prefix of a violation in a trace. */
export const VIOLATION_PREFIX: string = "violated: ";
/** The prefix of a fault in a trace. */
export const FAULT_PREFIX: string = "fault ";
/** The prefix of a frame or request between a client and a node. */
export const FRAME_PREFIX: string = "frame ";

const LINE = /^(\d+(?:\.\d+)?) (\S+) (.*)$/s;
const WIDTH_MAX = 200;

/** Formats each line of the trace. */
export function renderTimeline(trace: readonly string[]): string[] {
  return trace.map(renderLine);
}

function renderLine(line: string): string {
  const [, ms, node, what] = LINE.exec(line) ?? [];
  if (ms === undefined || node === undefined || what === undefined) return `   ${line}`;
  const seconds = (Number(ms) / 1_000).toFixed(3).padStart(9);
  const subject = node === "-" ? "      " : `node ${node}`;
  return `${markOf(what)} ${seconds} s  ${subject}  ${shortened(what)}`;
}

function markOf(what: string): string {
  if (what.startsWith(VIOLATION_PREFIX)) return "!!";
  if (what.startsWith(FAULT_PREFIX)) return ">>";
  return "  ";
}

function shortened(text: string): string {
  return text.length <= WIDTH_MAX ? text : `${text.slice(0, WIDTH_MAX)} …`;
}

/** Describes a fault in one line: its time, kind and parameters. */
export function describeFault(fault: BasePlan["faults"][number]): string {
  const { kind, atMs, ...parameters } = fault;
  const words = Object.entries(parameters).map(([key, value]) => `${key} ${JSON.stringify(value)}`);
  return `at ${(atMs / 1_000).toFixed(3)} s ${kind}: ${words.join(", ")}`;
}
