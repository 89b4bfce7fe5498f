/** The button and the confirmation that purge a queue's dead letters. */
import { Toast } from "@base-ui/react/toast";
import { managedQueueNameOf } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import type { BulkControls } from "../../messages/bulk-change.ts";
import type { LetterScope } from "./letter-scope.ts";

interface PurgeDeadLettersProps {
  /** The queue in which the messages failed. */
  readonly queue: string;
  readonly scope: LetterScope;
  readonly bulk: BulkControls;
  readonly isFiltered: boolean;
  readonly isDisabled: boolean;
  readonly onPurged: () => void;
}

/** Purges only the queue's managed dead-letter queue, which holds neither live jobs nor other queues' dead letters. */
export function PurgeDeadLetters({
  queue,
  scope,
  bulk,
  isFiltered,
  isDisabled,
  onPurged,
}: PurgeDeadLettersProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [isOpen, setOpen] = useState(false);
  // The list can reload while the dialog is open.
  const [asked, setAsked] = useState(scope);
  const ask = (): void => {
    setAsked(scope);
    setOpen(true);
  };
  return (
    <>
      <button type="button" className="button" disabled={isDisabled} onClick={ask}>
        {isFiltered ? "Purge matching …" : "Purge …"}
      </button>
      <ConfirmByName
        isOpen={isOpen}
        onClose={() => setOpen(false)}
        name={queue}
        title={`Purge ${asked.amount} of ${queue}`}
        text={`${asked.text} The queue's other messages are kept.`}
        action="Purge dead letters"
        onConfirm={async () => {
          if (asked.ids !== undefined) {
            bulk.start({ action: "delete", queue: managedQueueNameOf(queue), ids: asked.ids });
            return;
          }
          await queueApi.purgeQueue({ queue: managedQueueNameOf(queue) });
          toasts.add({ title: "Dead letters purged" });
          onPurged();
        }}
      />
    </>
  );
}

/** Names the command for a named dead-letter queue, whose other messages a purge of the whole queue would delete. */
export function PurgeHint({
  queue,
  holder,
}: Readonly<Record<"queue" | "holder", string>>): ReactNode {
  if (holder === queue || holder === managedQueueNameOf(queue)) return null;
  return (
    <p className="quiet panel__foot">
      To purge the dead letters of this queue only, run <code>kqueuey dlq purge {queue}</code>.
    </p>
  );
}
