/** The confirmation dialog for destructive actions. */
import { type ReactNode, useState } from "react";
import { Dialog } from "./dialog.tsx";
import { Field, Form } from "./form.tsx";

interface ConfirmByNameProps {
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly name: string;
  readonly title: string;
  readonly text: string;
  readonly action: string;
  /** False while the text does not yet say what the action does. */
  readonly isReady?: boolean;
  readonly cancelLabel?: string;
  readonly onConfirm: (form: FormData) => Promise<void>;
  /** Fields whose values the action needs. */
  readonly children?: ReactNode;
}

/** Enables the action only after the user has typed the name of its target. */
export function ConfirmByName({
  onConfirm,
  name,
  action,
  isReady = true,
  cancelLabel = "Cancel",
  children,
  ...dialog
}: ConfirmByNameProps): ReactNode {
  const [typed, setTyped] = useState("");
  const close = (): void => {
    setTyped("");
    dialog.onClose();
  };
  const confirm = async (form: FormData): Promise<undefined> => {
    await onConfirm(form);
    close();
  };
  return (
    <Dialog {...dialog} onClose={close}>
      <Form
        action={action}
        cancelLabel={cancelLabel}
        isDangerous
        isReady={isReady && typed === name}
        onSubmit={confirm}
        onCancel={close}
      >
        {children}
        <Field
          label="Type the name to confirm"
          hint={
            <>
              The name is <code>{name}</code>
            </>
          }
        >
          <input
            name="typed"
            value={typed}
            onChange={({ target }) => setTyped(target.value)}
            autoComplete="off"
            autoCapitalize="none"
            spellCheck={false}
          />
        </Field>
      </Form>
    </Dialog>
  );
}
