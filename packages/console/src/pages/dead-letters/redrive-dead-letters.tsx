/** The button and the confirmation that redrive the dead letters of the list. */
import { Toast } from "@base-ui/react/toast";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { Confirm } from "../../components/confirm.tsx";
import { Field, textIn } from "../../components/form.tsx";
import { QueueInput } from "../../components/queue-input.tsx";
import type { BulkControls } from "../../messages/bulk-change.ts";
import { plural } from "../../text/format.ts";
import { type LetterScope, needsDestination } from "./letter-scope.ts";

interface RedriveDeadLettersProps {
  readonly scope: LetterScope;
  readonly bulk: BulkControls;
  readonly isFiltered: boolean;
  readonly isDisabled: boolean;
  readonly onTaskStarted: () => void;
}

/** Asks with the count. The scope is fixed when the dialog opens, because the list can reload behind it. */
export function RedriveDeadLetters(props: RedriveDeadLettersProps): ReactNode {
  const { bulk, isFiltered, isDisabled, onTaskStarted } = props;
  const toasts = Toast.useToastManager();
  const [isOpen, setOpen] = useState(false);
  const [scope, setAsked] = useState(props.scope);
  const ask = (): void => {
    setAsked(props.scope);
    setOpen(true);
  };
  const asksDestination = needsDestination(scope.counted);
  const redrive = async (form: FormData): Promise<string | undefined> => {
    const { selection } = scope.counted;
    if (scope.listed !== undefined && !asksDestination) {
      bulk.start({ action: "redrive", queue: selection.store, selection, messages: scope.listed });
      return undefined;
    }
    const destination = asksDestination ? textIn(form, "destination").trim() : undefined;
    if (destination === "") return "Enter the name of a queue.";
    await queueApi.startMoveTask({ selection, destination });
    toasts.add({ title: "Redrive started" });
    onTaskStarted();
    return undefined;
  };
  // Only a task can move dead letters to a destination, and a task cannot apply a filter.
  const cannotFilter = needsDestination(props.scope.counted) && isFiltered;
  const verb = `Redrive ${plural(asksDestination ? scope.counted.count : scope.count, "dead letter")}`;
  return (
    <>
      <button
        type="button"
        className="button"
        disabled={isDisabled || cannotFilter}
        title={cannotFilter ? "Clear the filters to redrive to a destination." : undefined}
        onClick={ask}
      >
        {isFiltered && !cannotFilter ? "Redrive matching …" : "Redrive all …"}
      </button>
      <Confirm
        isOpen={isOpen}
        onClose={() => setOpen(false)}
        title={verb}
        text={
          asksDestination
            ? `Their source queues were deleted, so they run again in the queue that you name. ${scope.text}`
            : describeReturn(scope)
        }
        action={verb}
        onConfirm={redrive}
      >
        {asksDestination && (
          <Field label="Destination">
            <QueueInput name="destination" />
          </Field>
        )}
      </Confirm>
    </>
  );
}

function describeReturn({ counted, listed, text }: LetterScope): string {
  const hasDeletedSource = counted.sources.some(({ kind }) => kind === "deleted");
  return [
    `Each message returns to ${counted.selection.source ?? "its source queue"} and runs again.`,
    text,
    hasDeletedSource &&
      "Those of deleted queues stay: choose “From deleted queues” to give them a destination.",
    listed !== undefined && "Keep this tab open until the redrive ends.",
  ]
    .filter(Boolean)
    .join(" ");
}
