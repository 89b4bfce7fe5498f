/** The button and the confirmation that purge a queue's dead letters. */
import { Toast } from "@base-ui/react/toast";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";

interface PurgeDeadLettersProps {
  /** The queue that stores the dead letters. */
  readonly holder: string;
  readonly isDisabled: boolean;
  readonly onPurged: () => void;
}

/** Purges all that the tab lists. Other queues may share a named dead-letter queue, so the user must type its name. */
export function PurgeDeadLetters({
  holder,
  isDisabled,
  onPurged,
}: PurgeDeadLettersProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [isOpen, setOpen] = useState(false);
  const owner = ownerOfManagedQueue(holder);
  return (
    <>
      <button type="button" className="button" disabled={isDisabled} onClick={() => setOpen(true)}>
        Purge …
      </button>
      <ConfirmByName
        isOpen={isOpen}
        onClose={() => setOpen(false)}
        name={owner ?? holder}
        title={owner === undefined ? `Purge ${holder}` : `Purge the dead letters of ${owner}`}
        text={
          owner === undefined
            ? `Deletes every message in ${holder}, including the dead letters of other queues that share it.`
            : "Deletes every dead letter, whatever the search. The queue's other messages are kept."
        }
        action="Purge dead letters"
        onConfirm={async () => {
          await queueApi.purgeQueue({ queue: holder });
          toasts.add({ title: "Dead letters purged" });
          onPurged();
        }}
      />
    </>
  );
}
