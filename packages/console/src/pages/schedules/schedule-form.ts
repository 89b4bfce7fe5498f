/**
 * Reads a schedule from its form. The form shows only text, so a binary body, an attribute or a trace header of an
 * existing schedule is kept as it is stored unless the user edits it.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  JOB_LIMITS,
  type MessageAttribute,
  type NewMessage,
  type NewMessageSchema,
  type ScheduleDefinition,
  type ScheduleDefinitionSchema,
} from "@kqueuey/contract";
import { optionalDurationIn, textIn } from "../../components/form.tsx";
import { jobOptionsIn } from "../../messages/job-options.tsx";
import { attributesOf, type TextAttribute } from "../../messages/message-attributes.ts";

type NewDefinition = MessageInitShape<typeof ScheduleDefinitionSchema>;

const BINARY = "(binary data)";

/** Returns the text that the form shows for a body. A text area turns every line ending into a line feed. */
export function bodyText(message: NewMessage | undefined): string {
  if (message?.body.case === "data") return BINARY;
  return (message?.body.value ?? "").replace(/\r\n?/g, "\n");
}

/** Returns the text that the form shows for the attributes, one per line. */
export function attributesText(message: NewMessage | undefined): string {
  return (message?.attributes ?? []).map(attributeLine).join("\n");
}

function attributeLine({ name, type, value }: MessageAttribute): string {
  const text =
    value.case === "text" ? value.value.replace(/\s+/g, " ").trim() || "(blank)" : BINARY;
  return `${name}${type === "" || type === "String" ? "" : ` (${type})`}: ${text}`;
}

/** Returns the definition in the form, or an error message. `before` is the definition that is being edited. */
export function definitionIn(form: FormData, before?: ScheduleDefinition): NewDefinition | string {
  const timing = timingIn(form);
  if (typeof timing === "string") return timing;
  const message = messageIn(form, before?.message);
  if (typeof message === "string") return message;
  return {
    timing,
    timeZone: textIn(form, "time-zone").trim(),
    message,
    missed: form.has("skip-missed") ? "skip" : "once",
    overlap: form.has("skip-overlap") ? "skip" : "allow",
  };
}

function timingIn(form: FormData): ScheduleDefinition["timing"] | string {
  if (textIn(form, "timing") === "cron") {
    const cron = textIn(form, "cron").trim();
    return cron === "" ? "Enter a cron expression." : { case: "cron", value: cron };
  }
  const everyMs =
    optionalDurationIn(form, "every", "Interval", JOB_LIMITS.scheduleEveryMs) ??
    "Enter an interval.";
  return typeof everyMs === "string" ? everyMs : { case: "everyMs", value: everyMs };
}

function messageIn(
  form: FormData,
  before: NewMessage | undefined,
): MessageInitShape<typeof NewMessageSchema> | string {
  const text = textIn(form, "body");
  if (text === "") return "The body must not be empty.";
  const attributes = attributesIn(form, before?.attributes ?? []);
  if (typeof attributes === "string") return attributes;
  const options = jobOptionsIn(form, before);
  if (typeof options === "string") return options;
  const isSameBody = before !== undefined && text === bodyText(before);
  return {
    body: isSameBody ? before.body : { case: "text", value: text },
    attributes,
    traceHeader: before?.traceHeader,
    ...options,
  };
}

function attributesIn(
  form: FormData,
  before: readonly MessageAttribute[],
): (MessageAttribute | TextAttribute)[] | string {
  const attributes: (MessageAttribute | TextAttribute)[] = [];
  for (const line of textIn(form, "attributes").split("\n")) {
    const unchanged = before.find((old) => attributeLine(old) === line.trim());
    const read = unchanged === undefined ? attributesOf(line) : [unchanged];
    if (typeof read === "string") return read;
    attributes.push(...read);
  }
  return attributes;
}
