/** The dialog that changes a queue's retry policy, limits, maximum length, expiry and priority order. */
import { Toast } from "@base-ui/react/toast";
import type { DescribeQueueResponse } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { JobAttributeFields } from "../../attributes/job-attribute-fields.tsx";
import { jobChangesIn } from "../../attributes/job-attributes.ts";
import { Dialog } from "../../components/dialog.tsx";
import { Form } from "../../components/form.tsx";

interface DeliverySettingsProps {
  readonly description: DescribeQueueResponse;
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly onChange: () => void;
}

/** Shows the form in a dialog. */
export function DeliverySettings({ isOpen, ...rest }: DeliverySettingsProps): ReactNode {
  return (
    <Dialog
      isOpen={isOpen}
      onClose={rest.onClose}
      title={`Retries and limits of ${rest.description.queue}`}
      text="Leave a field empty to turn its feature off."
    >
      <DeliverySettingsForm {...rest} />
    </Dialog>
  );
}

function DeliverySettingsForm(props: Omit<DeliverySettingsProps, "isOpen">): ReactNode {
  const { onChange, onClose } = props;
  const toasts = Toast.useToastManager();
  // Compare with the attributes at the time the dialog opened, so that saving does not undo a concurrent change.
  const [before] = useState(props.description);
  const { queue } = before;
  const save = async (form: FormData): Promise<string | undefined> => {
    const jobs = jobChangesIn(form, before.attributes?.jobs);
    if (typeof jobs === "string") return jobs;
    if (Object.keys(jobs).length > 0) {
      await queueApi.setQueueAttributes({ queue, attributes: { jobs } });
      toasts.add({ title: `Settings of ${queue} saved` });
      onChange();
    }
    onClose();
    return undefined;
  };
  return (
    <Form action="Save" onSubmit={save} onCancel={onClose}>
      <JobAttributeFields description={before} />
    </Form>
  );
}
