/** The modal dialog of the console. */
import { Dialog as Base } from "@base-ui/react/dialog";
import type { ReactNode } from "react";
import { Icon } from "./icon.tsx";

interface DialogProps {
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly title: string;
  readonly text?: ReactNode;
  readonly children: ReactNode;
}

/** A modal dialog that traps the focus and restores it when closed. */
export function Dialog({ isOpen, onClose, title, text, children }: DialogProps): ReactNode {
  return (
    <Base.Root open={isOpen} onOpenChange={(next) => !next && onClose()}>
      <Base.Portal>
        <Base.Backdrop className="backdrop" />
        <Base.Popup className="dialog">
          <div className="dialog__head">
            <Base.Title className="dialog__title">{title}</Base.Title>
            <Base.Close className="button button--bare" aria-label="Close">
              <Icon name="close" />
            </Base.Close>
          </div>
          {text !== undefined && (
            <Base.Description className="dialog__text" render={<div />}>
              {text}
            </Base.Description>
          )}
          {children}
        </Base.Popup>
      </Base.Portal>
    </Base.Root>
  );
}
