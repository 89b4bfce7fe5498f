/** The dialog that cancels the messages of one message group. */
import { Toast } from "@base-ui/react/toast";
import type { ReactNode } from "react";
import { jobApi } from "../../api/clients.ts";
import { errorToastOf } from "../../api/problem.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import { Check } from "../../components/form.tsx";
import type { BulkReport } from "../../messages/bulk-change.ts";
import { count, plural } from "../../text/format.ts";
import { groupLabel } from "./group-label.ts";
import type { GroupDialogProps } from "./group-limit-dialog.tsx";

/** Asks for the group's name, cancels its messages, and reports what was cancelled and what was left. */
export function CancelGroup(props: GroupDialogProps): ReactNode {
  const { description, group, onClose, onChange } = props;
  const { groupId, messages, inFlight } = group;
  const toasts = Toast.useToastManager();
  const label = groupLabel(groupId);
  return (
    <ConfirmByName
      isOpen
      onClose={onClose}
      name={label}
      title={`Cancel the messages of group ${label}`}
      text={`The group has a backlog of ${plural(messages - inFlight, "message")} in ${description.queue}, and ${count(inFlight)} in flight. Its backlog is removed, including what has arrived since this count, and cannot be restored.`}
      action="Cancel messages"
      cancelLabel="Keep"
      onConfirm={async (form) => {
        toasts.add(await cancelMessages(description.queue, groupId, form));
        onChange();
      }}
    >
      <Check
        name="running"
        label="Also cancel running jobs"
        hint="Their workers are asked to stop, and they are not delivered again."
        isChecked={false}
      />
      <Check
        name="dead-letters"
        label="Also delete dead letters"
        hint="This covers the group's messages that failed in this queue."
        isChecked={false}
      />
    </ConfirmByName>
  );
}

/** Follows the cursor to its end. After a failure, the report has the counts so far. */
async function cancelMessages(queue: string, groupId: string, form: FormData): Promise<BulkReport> {
  const options = { running: form.has("running"), deadLetters: form.has("dead-letters") };
  const counts = { cancelled: 0, running: 0, moving: 0 };
  const describe = (): string =>
    `${plural(counts.cancelled, "message")} of group ${groupLabel(groupId)} cancelled`;
  let cursor = "";
  try {
    do {
      const step = await jobApi.cancelMessages({ queue, groupId, ...options, cursor });
      counts.cancelled += step.cancelled;
      counts.running += step.running;
      counts.moving += step.moving;
      cursor = step.cursor;
    } while (cursor !== "");
  } catch (error) {
    const toast = errorToastOf(error, "The cancellation did not finish");
    return { ...toast, description: `${toast.description} So far: ${describe()}.`, timeout: 0 };
  }
  const left = [
    counts.running > 0 && `${plural(counts.running, "message")} in flight`,
    counts.moving > 0 && `${plural(counts.moving, "message")} on the way to another queue`,
  ].filter(Boolean);
  if (left.length === 0) return { title: describe(), description: "", type: "done" };
  const description = `Not cancelled: ${left.join(", and ")}.`;
  return { title: describe(), description, type: "rejected", timeout: 0 };
}
