/** The confirmation of a deletion, a purge or an unsubscription, with the same counts as on the command line. */
import { describeRemoval, type Removal } from "@kqueuey/client/shared";
import { type ReactNode, useCallback, useState } from "react";
import { REFRESH_MS, usePolling } from "../api/live.ts";
import { readerOf } from "../api/reader.ts";
import { useChildWarning } from "./child-warning.ts";
import { Confirm } from "./confirm.tsx";
import { ConfirmByName } from "./confirm-by-name.tsx";

interface ConfirmRemovalProps {
  readonly removal: Removal;
  /** The name that the user must type. Without it, a click is enough. */
  readonly name?: string;
  readonly title: string;
  /** What the action means besides the things that it removes. */
  readonly note: string;
  readonly action: string;
  readonly onConfirm: () => Promise<void>;
  readonly onClose: () => void;
}

/**
 * Is open while it is mounted, and keeps its counts current. The action waits for the first count. If counting fails,
 * the dialog says so and allows the action, because a queue with an unavailable partition must remain deletable.
 */
export function ConfirmRemoval(props: ConfirmRemovalProps): ReactNode {
  const { name, note, onConfirm, title, action, onClose } = props;
  const [removal] = useState(props.removal);
  const load = useCallback(
    (signal: AbortSignal) => describeRemoval(readerOf(signal), removal),
    [removal],
  );
  const { value, problem } = usePolling(load, REFRESH_MS, { hasFigures: false });
  const effects =
    problem === undefined ? value : `What this deletes could not be counted. ${problem.message}`;
  const warning = useChildWarning(removal);
  const text = [effects ?? "Counting …", note, warning].filter(Boolean).join(" ");
  const isReady = effects !== undefined && warning !== undefined;
  const dialog = { isOpen: true, isReady, title, text, action, onClose };
  if (name !== undefined) return <ConfirmByName {...dialog} name={name} onConfirm={onConfirm} />;
  return <Confirm {...dialog} onConfirm={() => onConfirm().then(() => undefined)} />;
}
