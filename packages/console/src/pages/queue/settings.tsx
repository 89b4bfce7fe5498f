/** The settings tab of the queue page. */
import {
  BASIC_SCALARS,
  type DescribeQueueResponse,
  type QueueAttributes,
  withRetentionOff,
} from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import {
  AttributeFields,
  attributesIn,
  EDITABLE_SCALARS,
  namedDeadLetterQueueOf,
  removesDeadLetterPolicy,
} from "../../attributes/attributes.tsx";
import { jobFactsOf } from "../../attributes/job-attributes.ts";
import { scalarFact } from "../../attributes/scalar-attribute.tsx";
import { Dialog } from "../../components/dialog.tsx";
import { Fact } from "../../components/fact.tsx";
import { Icon } from "../../components/icon.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { timestamp } from "../../text/format.ts";
import {
  type AttributeChanges,
  type AttributesDialogProps,
  AttributesForm,
} from "./attributes-form.tsx";
import { DeliverySettings } from "./delivery-settings.tsx";
import { HistoryReach } from "./history-reach.tsx";

interface SettingsProps {
  readonly description: DescribeQueueResponse;
  readonly onChange: () => void;
}

/** The attributes of the form come first, in the order of its fields. */
const SHOWN_SCALARS = [...new Set([...EDITABLE_SCALARS, ...BASIC_SCALARS])];

/** Shows a queue's attributes and tags, with dialogs to edit the attributes. */
export function Settings({ description, onChange }: SettingsProps): ReactNode {
  const [open, setOpen] = useState<"attributes" | "jobs">();
  const dialog = { description, onChange, onClose: () => setOpen(undefined) };
  return (
    <section className="panel" aria-label="Settings">
      <dl className="facts">
        {factsOf(description).map(([name, value]) => (
          <Fact key={name} name={name}>
            {value}
          </Fact>
        ))}
      </dl>
      {(description.attributes?.jobs?.historyMs ?? 0) > 0 && (
        <HistoryReach queue={description.queue} />
      )}
      <IfMayChange>
        <div className="buttons">
          <button type="button" className="button" onClick={() => setOpen("attributes")}>
            <Icon name="edit" />
            Change settings
          </button>
          <button type="button" className="button" onClick={() => setOpen("jobs")}>
            <Icon name="retry" />
            Retries and limits
          </button>
        </div>
      </IfMayChange>
      <Edit {...dialog} isOpen={open === "attributes"} />
      <DeliverySettings {...dialog} isOpen={open === "jobs"} />
    </section>
  );
}

function factsOf({
  attributes,
  tags,
  createdAtMs,
  modifiedAtMs,
}: DescribeQueueResponse): [string, ReactNode][] {
  const { deadLetter, fifo, partitions } = attributes ?? {};
  const scalars = attributes && withRetentionOff(attributes);
  const facts: [string, ReactNode][] = SHOWN_SCALARS.map((row) =>
    scalarFact(row, scalars?.[row.name] ?? 0),
  );
  // The job attributes below include the attempts of a queue that keeps its own dead letters.
  if (!attributes?.jobs?.attempts)
    facts.push(["Attempts", deadLetter?.maximumReceives ?? "unlimited"]);
  const named = namedDeadLetterQueueOf(attributes);
  if (named !== undefined)
    facts.push([
      "Dead-letter queue",
      <Link key={named} to={{ page: "queue", queue: named, tab: "dead-letters" }}>
        {named}
      </Link>,
    ]);
  if (fifo !== undefined) {
    const by = fifo.contentBasedDeduplication
      ? "deduplication id, or the body if there is none"
      : "deduplication id only";
    facts.push(["Deduplicate by", by]);
    if (fifo.deduplicationScope === "messageGroup")
      facts.push(["Deduplicate within", "each message group"]);
  }
  if (partitions !== undefined) facts.push(["Partitions", partitions]);
  facts.push(...jobFactsOf(attributes?.jobs));
  for (const [name, value] of Object.entries(tags)) facts.push([`Tag ${name}`, value]);
  facts.push(
    ["Created", timestamp(Number(createdAtMs))],
    ["Changed", timestamp(Number(modifiedAtMs))],
  );
  return facts;
}

function Edit({ isOpen, ...rest }: AttributesDialogProps): ReactNode {
  const { description, onClose } = rest;
  return (
    <Dialog isOpen={isOpen} onClose={onClose} title={`Settings of ${description.queue}`}>
      <AttributesForm {...rest} changesIn={changesIn}>
        {({ attributes }) => (
          <AttributeFields now={attributes} isFifo={attributes?.fifo !== undefined} />
        )}
      </AttributesForm>
    </Dialog>
  );
}

function changesIn(form: FormData, now: QueueAttributes | undefined): AttributeChanges | string {
  const attributes = attributesIn(form, now, now?.fifo);
  if (typeof attributes === "string") return attributes;
  return { attributes, removeDeadLetter: removesDeadLetterPolicy(form, now) };
}
