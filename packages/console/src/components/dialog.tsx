/** The modal dialog of the console. */
import { Dialog as Base } from "@base-ui/react/dialog";
import { type ReactNode, useRef } from "react";
import { Icon } from "./icon.tsx";

interface DialogProps {
  readonly isOpen: boolean;
  readonly onClose: () => void;
  readonly title: string;
  readonly text?: ReactNode;
  readonly children: ReactNode;
}

const FIRST_CONTROL = ".form :is(input, select, textarea, button):enabled";

/**
 * A modal dialog that starts with the focus on its first control, traps the focus and restores it when closed. A click
 * outside does not close it, because that would discard what the user has typed.
 */
export function Dialog({ isOpen, onClose, title, text, children }: DialogProps): ReactNode {
  const popup = useRef<HTMLDivElement>(null);
  const firstControl = () => popup.current?.querySelector<HTMLElement>(FIRST_CONTROL) ?? true;
  return (
    <Base.Root open={isOpen} onOpenChange={(next) => !next && onClose()} disablePointerDismissal>
      <Base.Portal>
        <Base.Backdrop className="backdrop" />
        <Base.Popup className="dialog" ref={popup} initialFocus={firstControl}>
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
