/** The dialog that changes the limit of one message group. */
import { Toast } from "@base-ui/react/toast";
import type { DescribeQueueResponse, MessageGroup } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { jobApi, queueApi } from "../../api/clients.ts";
import { LimitFields } from "../../attributes/job-attribute-fields.tsx";
import { limitIn } from "../../attributes/job-attributes.ts";
import { RATE_HINT } from "../../attributes/limit-text.ts";
import { Dialog } from "../../components/dialog.tsx";
import { EditForm } from "../../components/edit-form.tsx";
import { groupLabel } from "./group-label.ts";
import { groupLimitOf, limitChangeOf } from "./group-limits.ts";

/** What the dialogs of a group get from the list. Each is open while it is mounted. */
export interface GroupDialogProps {
  readonly description: DescribeQueueResponse;
  /** The group as it was listed when the dialog opened. */
  readonly group: MessageGroup;
  readonly onClose: () => void;
  readonly onChange: () => void;
}

/** Starts with the limit that applies to the group, and writes the parts that the user has changed. */
export function GroupLimitDialog(props: GroupDialogProps): ReactNode {
  const { description, group, onClose, onChange } = props;
  const { groupId } = group;
  const { queue } = description;
  const toasts = Toast.useToastManager();
  const title = `Limit of group ${groupLabel(groupId)}`;
  const limitOf = ({ attributes }: DescribeQueueResponse) =>
    groupLimitOf(attributes, groupId).limit;
  const save = async (
    form: FormData,
    current: DescribeQueueResponse,
  ): Promise<string | undefined> => {
    const typed = limitIn(form, "own");
    if (typeof typed === "string") return typed;
    const change = limitChangeOf(limitOf(current) ?? { inFlight: 0 }, typed);
    if (Object.keys(change).length > 0)
      await jobApi.setGroupLimits({ queue, groups: { [groupId]: change } });
    toasts.add({ title: `${title} saved` });
    onChange();
    return undefined;
  };
  return (
    <Dialog
      isOpen
      onClose={onClose}
      title={title}
      text={`It replaces the queue's limit per group for this group. An empty field sets no limit. ${RATE_HINT}`}
    >
      <EditForm
        value={description}
        reread={() => queueApi.describeQueue({ queue })}
        onSave={save}
        onClose={onClose}
      >
        {(value) => <LimitFields name="own" limit={limitOf(value)} />}
      </EditForm>
    </Dialog>
  );
}
