/** The button and the confirmation that purge the dead letters of the list. */
import { describeChildrenAmong } from "@kqueuey/client/shared";
import { type ReactNode, useMemo, useState } from "react";
import { useChildWarning } from "../../components/child-warning.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import type { BulkControls } from "../../messages/bulk-change.ts";
import { plural } from "../../text/format.ts";
import { describeSources, type LetterScope } from "./letter-scope.ts";

interface PurgeDeadLettersProps {
  /** The queue whose page this is. */
  readonly queue: string;
  readonly scope: LetterScope;
  readonly bulk: BulkControls;
  readonly isFiltered: boolean;
  readonly isDisabled: boolean;
}

/** Asks with the count. The scope is fixed when the dialog opens, because the list can reload behind it. */
export function PurgeDeadLetters(props: PurgeDeadLettersProps): ReactNode {
  const { queue, scope, bulk, isFiltered, isDisabled } = props;
  const [isOpen, setOpen] = useState(false);
  const [{ counted, listed, count, text }, setAsked] = useState(scope);
  const ask = (): void => {
    setAsked(scope);
    setOpen(true);
  };
  const { selection, sources } = counted;
  const isWhole = count === counted.count;
  const purge = async (): Promise<void> => {
    if (listed === undefined || isWhole) bulk.purge(counted);
    else bulk.start({ action: "delete", queue: selection.store, selection, messages: listed });
  };
  const isCounted = isOpen && listed === undefined;
  const removal = useMemo(
    () => (isCounted ? ({ kind: "purgeDeadLetters", selection } as const) : undefined),
    [isCounted, selection],
  );
  const countedWarning = useChildWarning(removal);
  const warning = listed === undefined ? countedWarning : describeChildrenAmong(listed);
  const isOwn = selection.source === queue;
  const origin = isWhole && !isOwn ? `They come from ${describeSources(sources)}. ` : "";
  return (
    <>
      <button type="button" className="button" disabled={isDisabled} onClick={ask}>
        {isFiltered ? "Purge matching …" : "Purge …"}
      </button>
      <ConfirmByName
        isOpen={isOpen}
        onClose={() => setOpen(false)}
        name={queue}
        title={`Purge ${plural(count, "dead letter")} ${isOwn ? "of" : "stored in"} ${queue}`}
        text={`${origin}${text} All other messages are kept. Keep this tab open until the purge ends.${warning ? ` ${warning}` : ""}`}
        action="Purge dead letters"
        isReady={countedWarning !== undefined}
        onConfirm={purge}
      />
    </>
  );
}
