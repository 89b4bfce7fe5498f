/** Toast notifications. */
import { Toast } from "@base-ui/react/toast";
import type { ReactNode } from "react";
import { Icon } from "./icon.tsx";

/** Shows the outcomes of recent actions. Toasts close automatically, except while the pointer is over them. */
export function Toasts(): ReactNode {
  const { toasts } = Toast.useToastManager();
  return (
    <Toast.Portal>
      <Toast.Viewport className="toasts">
        {toasts.map((toast) => (
          <Toast.Root
            key={toast.id}
            toast={toast}
            className={`toast toast--${toast.type ?? "done"}`}
          >
            <Toast.Content className="toast__content">
              <div>
                <Toast.Title className="toast__title" render={<p />} />
                <Toast.Description className="toast__text" />
                {toast.actionProps !== undefined && <Toast.Action className="toast__action" />}
              </div>
              <Toast.Close className="toast__close" aria-label="Close">
                <Icon name="close" />
              </Toast.Close>
            </Toast.Content>
          </Toast.Root>
        ))}
      </Toast.Viewport>
    </Toast.Portal>
  );
}
