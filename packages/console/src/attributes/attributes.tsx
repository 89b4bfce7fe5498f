/** The form fields for queue attributes, shared by the create and edit dialogs. */
import {
  BASIC_SCALARS,
  type BasicScalar,
  defaultAttempts,
  differingAttributes,
  JOB_SCALARS,
  type OptionalScalars,
  ownerOfManagedQueue,
  PARTITIONS_ATTRIBUTE,
  type QueueAttributes,
  withRetentionOff,
} from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { Field, numberIn, textIn } from "../components/form.tsx";
import { ScalarField, scalarChangesIn } from "./scalar-attribute.tsx";

/** The attributes that the form sets. */
export interface NewAttributes extends OptionalScalars<BasicScalar> {
  readonly deadLetter?: { readonly queue: string; readonly maximumReceives: number };
  readonly partitions?: number;
  readonly jobs?: { readonly attempts: number };
  readonly fifo?: Fifo;
}

/** The settings of a FIFO queue. */
interface Fifo {
  readonly deduplicationScope: string;
  readonly contentBasedDeduplication: boolean;
}

/** The scalar attributes that the form has a field for. The console only shows the maximum message size. */
export const EDITABLE_SCALARS = BASIC_SCALARS.filter(({ name }) => name !== "maximumMessageBytes");

const ATTEMPTS = JOB_SCALARS.filter((row) => row.name === "attempts");
const GROUP_SCOPE = "Deduplicate within each message group";

/** Renders the fields. `now` holds the current attributes, or is undefined for a new queue. */
export function AttributeFields({
  now,
  isFifo = false,
}: {
  readonly now?: QueueAttributes | undefined;
  readonly isFifo?: boolean;
}): ReactNode {
  const scalars = now && withRetentionOff(now);
  const attempts = now === undefined ? defaultAttempts(isFifo) : now.deadLetter?.maximumReceives;
  return (
    <>
      {EDITABLE_SCALARS.map((row) => (
        <ScalarField
          key={row.name}
          row={row}
          value={scalars?.[row.name] ?? row.default}
          hint={
            row.off === undefined ? undefined : `${row.description} Leave it empty to keep them.`
          }
        />
      ))}
      <AttemptsField initial={attempts} />
      <Field
        label="Dead-letter queue"
        hint="Optional: an existing queue that takes the dead letters. Otherwise they stay with this queue."
      >
        <input
          name="dead-queue"
          defaultValue={namedDeadLetterQueueOf(now) ?? ""}
          spellCheck={false}
          autoComplete="off"
        />
      </Field>
      <PartitionFields
        current={now?.partitions ?? 1}
        needsScope={isFifo && now?.fifo?.deduplicationScope !== "messageGroup"}
      />
    </>
  );
}

/** Follows `initial`, which changes with the type of a new queue, only until the user has typed in the field. */
function AttemptsField({ initial }: { readonly initial: number | undefined }): ReactNode {
  const [typed, setTyped] = useState<string>();
  return ATTEMPTS.map(({ name, label, description }) => (
    <Field key={name} label={label} hint={description}>
      <input
        name={name}
        inputMode="numeric"
        value={typed ?? (initial || "")}
        onChange={({ target }) => setTyped(target.value)}
      />
    </Field>
  ));
}

/** Asks for the number of partitions and, if a FIFO queue needs it for them, for consent to the narrower scope. */
function PartitionFields({
  current,
  needsScope,
}: {
  readonly current: number;
  readonly needsScope: boolean;
}): ReactNode {
  const [text, setText] = useState(String(current));
  return (
    <>
      <Field label={PARTITIONS_ATTRIBUTE.label} hint={PARTITIONS_ATTRIBUTE.description}>
        <input
          name="partitions"
          inputMode="numeric"
          value={text}
          onChange={({ target }) => setText(target.value)}
        />
      </Field>
      {needsScope && Number(text) > 1 && (
        <label className="check">
          <input type="checkbox" name="group-scope" />
          <span>
            {GROUP_SCOPE}
            <small>Partitions need this. It cannot be undone.</small>
          </span>
        </label>
      )}
    </>
  );
}

/**
 * Returns the attributes that differ from the current attributes `now`, or an error message. Unchanged attributes are
 * left out, so that saving does not undo another user's concurrent edit. The cluster does the remaining validation.
 * `fifo` holds the settings of a FIFO queue, whether it exists or is new.
 */
export function attributesIn(
  form: FormData,
  now?: QueueAttributes,
  fifo?: Fifo,
): NewAttributes | string {
  const others = scalarsAndDeadLetterIn(form, now && withRetentionOff(now), fifo !== undefined);
  if (typeof others === "string") return others;
  const partitions = numberIn(form, "partitions");
  if (partitions === (now?.partitions ?? 1)) return others;
  const { min, max } = PARTITIONS_ATTRIBUTE.range;
  if (!Number.isInteger(partitions) || partitions < min || partitions > max) {
    return `Partitions must be a whole number from ${min} to ${max}.`;
  }
  if (fifo === undefined || fifo.deduplicationScope === "messageGroup")
    return { ...others, partitions };
  if (form.get("group-scope") === null)
    return `To partition a FIFO queue, select "${GROUP_SCOPE}".`;
  const { contentBasedDeduplication } = fifo;
  return {
    ...others,
    partitions,
    fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication },
  };
}

function scalarsAndDeadLetterIn(
  form: FormData,
  now: QueueAttributes | undefined,
  isFifo: boolean,
): NewAttributes | string {
  const scalars = scalarChangesIn(form, EDITABLE_SCALARS, now);
  if (typeof scalars === "string") return scalars;
  const queue = deadLetterQueueIn(form);
  const jobs = scalarChangesIn(form, ATTEMPTS, undefined);
  if (typeof jobs === "string") return jobs;
  const { attempts = 0 } = jobs;
  if (queue === "") {
    // An existing queue loses its attempts through `removesDeadLetterPolicy`.
    const isKept =
      now === undefined
        ? attempts === (defaultAttempts(isFifo) ?? 0)
        : attempts === 0 || attempts === now.jobs?.attempts;
    return isKept ? scalars : { ...scalars, jobs: { attempts } };
  }
  if (attempts === 0) return "A dead-letter queue needs a number of attempts.";
  const deadLetter = { queue, maximumReceives: attempts };
  const isSame = differingAttributes(now ?? {}, { deadLetter }).length === 0;
  return isSame ? scalars : { ...scalars, deadLetter };
}

/** Whether the user has cleared the attempts, or the name of a dead-letter queue, which ends the policy. */
export function removesDeadLetterPolicy(form: FormData, now: QueueAttributes | undefined): boolean {
  if (now?.deadLetter === undefined || deadLetterQueueIn(form) !== "") return false;
  return namedDeadLetterQueueOf(now) !== undefined || !(numberIn(form, "attempts") > 0);
}

/** Returns the dead-letter queue that a user has chosen, as opposed to the one that `attempts` has created. */
export function namedDeadLetterQueueOf(
  attributes: QueueAttributes | undefined,
): string | undefined {
  const queue = attributes?.deadLetter?.queue;
  return queue !== undefined && ownerOfManagedQueue(queue) === undefined ? queue : undefined;
}

/** Returns the name of the dead-letter queue in the form, or "" for none. */
function deadLetterQueueIn(form: FormData): string {
  return textIn(form, "dead-queue").trim();
}
