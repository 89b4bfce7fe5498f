/** The confirmation dialog for changing messages or a schedule. `ConfirmByName` guards the larger losses. */
import type { ReactNode } from "react";
import { Dialog } from "./dialog.tsx";
import { Form } from "./form.tsx";

interface ConfirmProps {
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly title: string;
  readonly text: string;
  readonly action: string;
  /** False while the text does not yet say what the action does. */
  readonly isReady?: boolean;
  /** A returned string or a thrown error is shown, and keeps the dialog open. */
  readonly onConfirm: (form: FormData) => Promise<string | undefined>;
  /** Fields whose values the action needs. */
  readonly children?: ReactNode;
}

/** Asks before it runs a destructive action. */
export function Confirm(props: ConfirmProps): ReactNode {
  const { action, isReady = true, onConfirm, children, ...dialog } = props;
  const confirm = async (form: FormData): Promise<string | undefined> => {
    const error = await onConfirm(form);
    if (error === undefined) dialog.onClose();
    return error;
  };
  return (
    <Dialog {...dialog}>
      <Form
        action={action}
        cancelLabel="Keep"
        isDangerous
        isReady={isReady}
        onSubmit={confirm}
        onCancel={dialog.onClose}
      >
        {children}
      </Form>
    </Dialog>
  );
}
