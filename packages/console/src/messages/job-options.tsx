/** The form fields for the job options of a message, shared by the send and schedule dialogs. */
import {
  type DescribeQueueResponse,
  isFifoQueueName,
  isTextId,
  JOB_LIMITS,
  type NewMessage,
  TEXT_ID_FORM,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { whyUnavailable } from "../attributes/availability.ts";
import {
  Check,
  Duration,
  Field,
  optionalDurationIn,
  textIn,
  wholeNumberOf,
} from "../components/form.tsx";

/** The job options that the form sets. */
export interface NewJobOptions {
  readonly priority?: string;
  readonly ttlMs?: number;
  readonly cost?: number;
  readonly slot?: string;
  readonly uniqueSlot?: string;
  readonly maxDelayMs?: number;
  readonly keepResultMs?: number;
}

interface JobOptionFieldsProps {
  readonly description: DescribeQueueResponse;
  /** The message that is being edited, if any. */
  readonly message?: NewMessage | undefined;
}

/** Renders the fields in a section that is collapsed unless the message has job options. */
export function JobOptionFields(props: JobOptionFieldsProps): ReactNode {
  const { description, message } = props;
  const hasOwnGroupField = isFifoQueueName(description.queue);
  const isUsed = message?.job !== undefined || (!hasOwnGroupField && Boolean(message?.groupId));
  return (
    <details className="more" open={isUsed}>
      <summary>Job options</summary>
      <div className="form__fields">
        {!hasOwnGroupField && (
          <Field label="Message group" hint="Limits per group and fairness apply to it.">
            <input
              name="group"
              defaultValue={message?.groupId}
              spellCheck={false}
              autoComplete="off"
            />
          </Field>
        )}
        <Fields {...props} />
      </div>
    </details>
  );
}

function Fields({ description, message }: JobOptionFieldsProps): ReactNode {
  const priority = whyUnavailable("priority", description);
  const slot = whyUnavailable("slots", description);
  const job = message?.job;
  return (
    <>
      <Field label="Priority" hint={priority}>
        <select
          name="priority"
          defaultValue={job?.priority || "normal"}
          disabled={priority !== undefined}
        >
          <option value="high">High</option>
          <option value="normal">Normal</option>
          <option value="low">Low</option>
        </select>
      </Field>
      <Field label="Time to live" hint="The message expires this long after it becomes available.">
        <Duration name="ttl" ms={job?.ttlMs || undefined} />
      </Field>
      <Field label="Cost" hint="What each delivery takes from a rate in costs.">
        <input name="cost" inputMode="numeric" placeholder="1" defaultValue={job?.cost} />
      </Field>
      <Field label="Slot" hint={slot ?? "The message replaces the waiting message of this slot."}>
        <input
          name="slot"
          defaultValue={job?.uniqueSlot || job?.slot}
          disabled={slot !== undefined}
          spellCheck={false}
          autoComplete="off"
        />
      </Field>
      {slot === undefined && (
        <Check
          name="unique"
          label="Do not replace"
          hint="Nothing is sent while the slot has a waiting or running message."
          isChecked={Boolean(job?.uniqueSlot)}
        />
      )}
      {slot === undefined && (
        <Field
          label="Maximum postponement"
          hint="How long later sends to the slot may postpone the delivery."
        >
          <Duration name="max-delay" ms={job?.maxDelayMs} />
        </Field>
      )}
      <Field label="Keep the result for" hint="The message's page then shows the result.">
        <Duration name="keep-result" ms={job?.keepResultMs || undefined} />
      </Field>
    </>
  );
}

const DURATIONS = [
  ["ttlMs", "ttl", "Time to live"],
  ["maxDelayMs", "max-delay", "Maximum postponement"],
  ["keepResultMs", "keep-result", "The time to keep the result"],
] as const;

/**
 * Returns the fields to add to a message, or an error message. A message without options gets no `job`. `before` is the
 * message that is being edited, if any.
 */
export function jobOptionsIn(
  form: FormData,
  before?: NewMessage,
): { job?: NewJobOptions; groupId?: string } | string {
  const job: { -readonly [Name in keyof NewJobOptions]: NewJobOptions[Name] } = {};
  for (const [option, name, label] of DURATIONS) {
    const ms = optionalDurationIn(form, name, label, JOB_LIMITS[option]);
    if (typeof ms === "string") return ms;
    if (ms !== undefined) job[option] = ms;
  }
  const cost = wholeNumberOf(textIn(form, "cost"), "The cost", JOB_LIMITS.cost);
  if (typeof cost === "string") return cost;
  if (cost !== undefined) job.cost = cost;
  const priority = textIn(form, "priority");
  if (priority !== "" && priority !== "normal") job.priority = priority;
  const slot = idIn(form, "slot", before?.job?.uniqueSlot || before?.job?.slot);
  if (slot !== "" && !isTextId(slot)) return `The slot must have ${TEXT_ID_FORM}.`;
  if (form.has("unique")) {
    if (slot === "") return "“Do not replace” needs a slot.";
    if (job.maxDelayMs !== undefined)
      return "Choose either “Do not replace” or a maximum postponement.";
    job.uniqueSlot = slot;
  } else if (slot !== "") job.slot = slot;
  else if (job.maxDelayMs !== undefined) return "A maximum postponement needs a slot.";
  const groupId = idIn(form, "group", before?.groupId);
  if (groupId !== "" && !isTextId(groupId)) return `The message group must have ${TEXT_ID_FORM}.`;
  return { ...(Object.keys(job).length > 0 && { job }), ...(groupId !== "" && { groupId }) };
}

/** Reads an id without the spaces around it, unless it is the `stored` id, which may have such spaces. */
function idIn(form: FormData, name: string, stored: string | undefined): string {
  const text = textIn(form, name);
  return text === stored ? text : text.trim();
}
