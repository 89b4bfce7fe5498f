/** Reads the options of parents, children and heirs from system attributes. */
import {
  FAN_IN_SEND_ATTRIBUTES,
  JOB_LIMITS,
  parseReceiptHandle,
  usesFanIn,
} from "@kqueuey/contract";
import type { MessageAttribute } from "../../../broker/broker.ts";
import type { JobOptions } from "../../../broker/job-types.ts";
import { invalidParameter } from "../errors.ts";
import { queueNameIn } from "../queue-url.ts";
import { parseTextAttribute } from "./message-attributes.ts";

/** Returns undefined if no option is set. The broker checks how the options are combined. */
export function readFanInOptions(attributes: readonly MessageAttribute[]): JobOptions | undefined {
  const { children, allowFailures, parent, inheritsParent, joins } = FAN_IN_SEND_ATTRIBUTES;
  const job = {
    children: parseTextAttribute(attributes, children, parseChildren),
    allowFailures: parseTextAttribute(attributes, allowFailures, parseBoolean),
    parent: parseTextAttribute(attributes, parent, parseParent),
    inheritsParent: parseTextAttribute(attributes, inheritsParent, parseBoolean),
    joins: parseTextAttribute(attributes, joins, parseJoins),
  };
  return usesFanIn(job) ? job : undefined;
}

function parseChildren(text: string, name: string): number {
  const { min, max } = JOB_LIMITS.children;
  if (/^\d{1,10}$/.test(text) && Number(text) <= max) return Number(text);
  throw invalidParameter(name, text, `It must be a whole number from ${min} to ${max}.`);
}

function parseBoolean(text: string, name: string): boolean {
  if (text === "true" || text === "false") return text === "true";
  throw invalidParameter(name, text, "It must be true or false.");
}

function parseJoins(text: string, name: string): string {
  if (parseReceiptHandle(text).ok) return text;
  throw invalidParameter(name, text, "It must be the receipt handle of a received message.");
}

function parseParent(text: string, name: string): JobOptions["parent"] {
  const [source = "", id = "", index = "", mode, more] = text.split(" ", 5);
  const queue = queueNameIn(source);
  const repair = mode === "repair" || undefined;
  if (queue !== undefined && /^\d{1,10}$/.test(index) && (repair ? more : mode) === undefined)
    return { queue, id, index: Number(index), repair };
  const reason =
    "It must be the name or URL of the parent's queue, the parent's message id and the child's index, separated by spaces. The word repair may follow.";
  throw invalidParameter(name, text, reason);
}
