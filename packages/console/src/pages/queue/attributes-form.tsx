/** The form behind both dialogs that change a queue's attributes. */
import { Toast } from "@base-ui/react/toast";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  DescribeQueueResponse,
  QueueAttributes,
  SetQueueAttributesRequestSchema,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { queueApi } from "../../api/clients.ts";
import { EditForm } from "../../components/edit-form.tsx";
import { useLossConfirmation } from "./loss-confirmation.tsx";

/** What the dialogs get from the settings tab. */
export interface AttributesDialogProps {
  readonly description: DescribeQueueResponse;
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly onChange: () => void;
}

/** The attributes to write. */
export type AttributeChanges = Pick<
  MessageInitShape<typeof SetQueueAttributesRequestSchema>,
  "attributes" | "removeDeadLetter"
>;

interface AttributesFormProps extends Omit<AttributesDialogProps, "isOpen"> {
  /** Returns how the form differs from the attributes `now`, or an error message. */
  readonly changesIn: (
    form: FormData,
    now: QueueAttributes | undefined,
  ) => AttributeChanges | string;
  /** Saves a form that needs other calls besides `writeChanges`. A returned error message keeps the form open. */
  readonly saveInSteps?: (
    form: FormData,
    now: QueueAttributes | undefined,
    writeChanges: () => Promise<undefined>,
  ) => Promise<string | undefined>;
  readonly children: (description: DescribeQueueResponse) => ReactNode;
}

/** Writes the attributes that the user has changed. */
export function AttributesForm(props: AttributesFormProps): ReactNode {
  const { description, changesIn, saveInSteps, onChange, onClose, children } = props;
  const { queue } = description;
  const toasts = Toast.useToastManager();
  const losses = useLossConfirmation();
  const confirm = async (form: FormData, current: DescribeQueueResponse): Promise<boolean> => {
    const changes = changesIn(form, current.attributes);
    // Saving reports an invalid form.
    if (typeof changes === "string") return true;
    const { retentionMs, jobs } = changes.attributes ?? {};
    return await losses.confirm(queue, { retentionMs, historyMs: jobs?.historyMs });
  };
  const save = async (
    form: FormData,
    current: DescribeQueueResponse,
  ): Promise<string | undefined> => {
    const changes = changesIn(form, current.attributes);
    if (typeof changes === "string") return changes;
    const writeChanges = async (): Promise<undefined> => {
      if (changes.removeDeadLetter || Object.keys(changes.attributes ?? {}).length > 0)
        await queueApi.setQueueAttributes({ queue, ...changes });
    };
    const error = await (saveInSteps?.(form, current.attributes, writeChanges) ?? writeChanges());
    if (error !== undefined) return error;
    toasts.add({ title: `Settings of ${queue} saved` });
    onChange();
    return undefined;
  };
  return (
    <>
      <EditForm
        confirm={confirm}
        value={description}
        reread={() => queueApi.describeQueue({ queue })}
        onSave={save}
        onClose={onClose}
      >
        {children}
      </EditForm>
      {losses.dialog}
    </>
  );
}
