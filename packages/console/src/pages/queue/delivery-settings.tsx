/** The dialog that changes a queue's retry policy, limits, maximum length, expiry and priority order. */
import type { QueueAttributes } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { JobAttributeFields } from "../../attributes/job-attribute-fields.tsx";
import { jobChangesIn } from "../../attributes/job-attributes.ts";
import { parseOverrides } from "../../attributes/limit-text.ts";
import { Dialog } from "../../components/dialog.tsx";
import { textIn } from "../../components/form.tsx";
import { saveOverrides } from "../groups/group-limits.ts";
import {
  type AttributeChanges,
  type AttributesDialogProps,
  AttributesForm,
} from "./attributes-form.tsx";

/** Shows the form in a dialog. */
export function DeliverySettings({ isOpen, ...rest }: AttributesDialogProps): ReactNode {
  return (
    <Dialog
      isOpen={isOpen}
      onClose={rest.onClose}
      title={`Retries and limits of ${rest.description.queue}`}
      text="Leave a field empty to turn its feature off."
    >
      <DeliveryForm {...rest} />
    </Dialog>
  );
}

/**
 * The groups' own limits share one field, but are merged by group. That field therefore always starts from the list
 * with which the form was opened, so that a concurrent change of another group is no conflict.
 */
function DeliveryForm(props: Omit<AttributesDialogProps, "isOpen">): ReactNode {
  const { queue, attributes } = props.description;
  const [opened] = useState(attributes?.jobs?.groupOverrides?.groups ?? {});
  const saveFirst = async (form: FormData, now: QueueAttributes | undefined) => {
    const typed = parseOverrides(textIn(form, "overrides"));
    if (typeof typed === "string") return typed;
    return await saveOverrides(queue, {
      opened: new Map(Object.entries(opened)),
      typed: new Map(Object.entries(typed)),
      current: new Map(Object.entries(now?.jobs?.groupOverrides?.groups ?? {})),
    });
  };
  return (
    <AttributesForm {...props} changesIn={changesIn} saveFirst={saveFirst}>
      {(description) => <JobAttributeFields description={description} overrides={opened} />}
    </AttributesForm>
  );
}

function changesIn(form: FormData, now: QueueAttributes | undefined): AttributeChanges | string {
  const changes = jobChangesIn(form, now);
  if (typeof changes === "string") return changes;
  const { groupOverrides: _savedFirst, ...jobs } = changes;
  return Object.keys(jobs).length === 0 ? {} : { attributes: { jobs } };
}
