/** The dialog that changes a queue's retry policy, limits, maximum length, expiry and priority order. */
import { Toast } from "@base-ui/react/toast";
import type { QueueAttributes } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { JobAttributeFields } from "../../attributes/job-attribute-fields.tsx";
import { jobChangesIn } from "../../attributes/job-attributes.ts";
import { parseOverrides, type ReportedLimit } from "../../attributes/limit-text.ts";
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
 * that the form was opened with or has last saved, so that a concurrent change of another group is no conflict.
 */
function DeliveryForm(props: Omit<AttributesDialogProps, "isOpen">): ReactNode {
  const { queue, attributes } = props.description;
  const toasts = Toast.useToastManager();
  const [opened, setOpened] = useState<Readonly<Record<string, ReportedLimit>>>(
    attributes?.jobs?.groupOverrides?.groups ?? {},
  );
  const saveInSteps = async (
    form: FormData,
    now: QueueAttributes | undefined,
    writeChanges: () => Promise<undefined>,
  ): Promise<string | undefined> => {
    const typed = parseOverrides(textIn(form, "overrides"));
    if (typeof typed === "string") return typed;
    const saved = await saveOverrides(queue, {
      opened: new Map(Object.entries(opened)),
      typed: new Map(Object.entries(typed)),
      current: new Map(Object.entries(now?.jobs?.groupOverrides?.groups ?? {})),
    });
    if (typeof saved === "string") return saved;
    return await writeChanges().catch((error: unknown) => {
      if (saved) {
        setOpened(typed);
        const title = `The groups' own limits in ${queue} were saved`;
        const description = "Saving the other settings then ended with an error.";
        toasts.add({ title, description, type: "rejected", timeout: 0 });
      }
      throw error;
    });
  };
  return (
    <AttributesForm {...props} changesIn={changesIn} saveInSteps={saveInSteps}>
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
