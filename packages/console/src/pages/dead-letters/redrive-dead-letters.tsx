/** The button and the confirmation that redrive the dead letters of the list. */
import { Toast } from "@base-ui/react/toast";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { Confirm } from "../../components/confirm.tsx";
import type { BulkControls } from "../../messages/bulk-change.ts";
import type { LetterScope } from "./letter-scope.ts";
import { allComeFrom } from "./redrive-check.ts";

interface RedriveDeadLettersProps {
  /** The queue whose page this is. */
  readonly queue: string;
  /** The queue that stores the dead letters. */
  readonly where: string;
  /** The destination of dead letters whose source the cluster has not recorded. */
  readonly destination: string | undefined;
  readonly scope: LetterScope;
  readonly bulk: BulkControls;
  readonly isFiltered: boolean;
  readonly isDisabled: boolean;
  readonly onTaskStarted: () => void;
}

/** Asks with the count. The scope is fixed when the dialog opens, because the list can reload behind it. */
export function RedriveDeadLetters(props: RedriveDeadLettersProps): ReactNode {
  const { queue, where, bulk, isFiltered, isDisabled, onTaskStarted } = props;
  const toasts = Toast.useToastManager();
  const [isOpen, setOpen] = useState(false);
  const [{ scope, destination }, setAsked] = useState(props);
  const ask = (): void => {
    setAsked(props);
    setOpen(true);
  };
  const redrive = async (): Promise<string | undefined> => {
    if (scope.ids !== undefined) {
      bulk.start({ action: "redrive", queue: where, ids: scope.ids });
      return undefined;
    }
    if (destination !== undefined && !(await allComeFrom(destination, where)))
      return `Not all of them came from ${destination}. To move them anyway, run kqueuey dlq redrive ${where} --to ${destination}.`;
    if (queue !== where && destination === undefined)
      await queueApi.startMoveTask({ queue: where, source: queue });
    else await queueApi.startMoveTask({ queue: where, destination });
    toasts.add({ title: "Redrive started" });
    onTaskStarted();
    return undefined;
  };
  return (
    <>
      <button type="button" className="button" disabled={isDisabled} onClick={ask}>
        {isFiltered ? "Redrive matching …" : "Redrive all …"}
      </button>
      <Confirm
        isOpen={isOpen}
        onClose={() => setOpen(false)}
        title={`Redrive ${scope.amount}`}
        text={`Each message returns to ${destination ?? "its source queue"} and runs again. ${scope.text}`}
        action={`Redrive ${scope.amount}`}
        onConfirm={redrive}
      />
    </>
  );
}
