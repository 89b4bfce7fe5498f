/** The dialog that changes a queue's retry policy, limits, maximum length, expiry and priority order. */
import type { QueueAttributes } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { JobAttributeFields } from "../../attributes/job-attribute-fields.tsx";
import { jobChangesIn } from "../../attributes/job-attributes.ts";
import { Dialog } from "../../components/dialog.tsx";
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
      <AttributesForm {...rest} changesIn={changesIn}>
        {(description) => <JobAttributeFields description={description} />}
      </AttributesForm>
    </Dialog>
  );
}

function changesIn(form: FormData, now: QueueAttributes | undefined): AttributeChanges | string {
  const jobs = jobChangesIn(form, now);
  if (typeof jobs === "string") return jobs;
  return Object.keys(jobs).length === 0 ? {} : { attributes: { jobs } };
}
