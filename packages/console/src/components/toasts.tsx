/** Toast notifications. */
import { Toast } from "@base-ui/react/toast";
import type { ReactNode } from "react";
import { Icon } from "./icon.tsx";

/** Adds toasts for code that is also used outside `Toast.Provider`, where the hook is unavailable. */
export const toastManager = Toast.createToastManager();

/** Shows the outcomes of recent actions. A toast closes automatically, unless its `timeout` is 0. */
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
