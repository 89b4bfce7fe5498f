/** The form fields for queue attributes, shared by the create and edit dialogs. */
import { QUEUE_ATTRIBUTE_DEFAULTS, type QueueAttributes, RELAXED_LIMITS } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Duration, durationIn, Field, numberIn, textIn } from "../../components/form.tsx";
import { duration, exactDuration } from "../../text/format.ts";

type Time = "visibilityTimeoutMs" | "delayMs" | "retentionMs" | "receiveWaitMs";

/** The attributes that the form sets. */
export interface NewAttributes extends Partial<Record<Time, number>> {
  readonly deadLetter?: { readonly queue: string; readonly maximumReceives: number };
}

const TIMES: readonly (readonly [Time, string, string])[] = [
  [
    "visibilityTimeoutMs",
    "Visibility timeout",
    "How long a received message is hidden before it is redelivered.",
  ],
  ["delayMs", "Delay", "How long a new message waits before it can be received."],
  ["retentionMs", "Retention", "Messages are deleted after this period."],
  ["receiveWaitMs", "Receive wait", "How long a receive waits for the first message."],
];

const RECEIVES_DEFAULT = 5;

/** Renders the fields. `now` holds the current attributes, or is undefined for a new queue. */
export function AttributeFields({
  now,
}: {
  readonly now?: QueueAttributes | undefined;
}): ReactNode {
  return (
    <>
      {TIMES.map(([name, label, hint]) => (
        <Field key={name} label={label} hint={hint}>
          <Duration name={name} ms={now?.[name] ?? QUEUE_ATTRIBUTE_DEFAULTS[name]} />
        </Field>
      ))}
      <Field
        label="Dead-letter queue"
        hint="An existing queue. If empty, messages are redelivered until their retention expires."
      >
        <input
          name="dead-queue"
          defaultValue={now?.deadLetter?.queue ?? ""}
          spellCheck={false}
          autoComplete="off"
        />
      </Field>
      <Field label="Max receives" hint="Receives before a message is dead-lettered: 1 to 1,000.">
        <input
          name="dead-after"
          inputMode="numeric"
          defaultValue={now?.deadLetter?.maximumReceives ?? RECEIVES_DEFAULT}
        />
      </Field>
    </>
  );
}

/**
 * Returns the attributes that differ from the current attributes `now`, or an error message. Unchanged attributes are
 * left out, so that saving does not undo another user's concurrent edit. The cluster does the remaining validation.
 */
export function attributesIn(form: FormData, now?: QueueAttributes): NewAttributes | string {
  const times: Partial<Record<Time, number>> = {};
  for (const [name, label] of TIMES) {
    const ms = durationIn(form, name);
    if (ms === now?.[name]) continue;
    if (Number.isNaN(ms)) return `${label} must be a number, such as 30.`;
    const { min, max } = RELAXED_LIMITS[name];
    if (ms < min || ms > max) {
      return `${label} must be from ${exactDuration(min)} to ${duration(max)}.`;
    }
    times[name] = ms;
  }
  const queue = deadLetterQueueIn(form);
  if (queue === "") return times;
  const maximumReceives = numberIn(form, "dead-after");
  if (!Number.isInteger(maximumReceives) || maximumReceives < 1) {
    return "Max receives must be a whole number from 1 to 1,000.";
  }
  const before = now?.deadLetter;
  const isSame = before?.queue === queue && before.maximumReceives === maximumReceives;
  return isSame ? times : { ...times, deadLetter: { queue, maximumReceives } };
}

/** Returns the name of the dead-letter queue in the form, or "" for none. */
export function deadLetterQueueIn(form: FormData): string {
  return textIn(form, "dead-queue").trim();
}
