/** The action buttons and menu of the queue page. */
import { Menu } from "@base-ui/react/menu";
import { Toast } from "@base-ui/react/toast";
import type { DescribeQueueResponse } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { errorToastOf } from "../../api/problem.ts";
import { ActionMenu, MenuItem } from "../../components/action-menu.tsx";
import { ConfirmRemoval } from "../../components/confirm-removal.tsx";
import { Icon } from "../../components/icon.tsx";
import { goTo } from "../../routes.ts";
import { SendMessage } from "./send-message.tsx";

interface ActionsProps {
  readonly description: DescribeQueueResponse;
  readonly onChange: () => void;
}

type Open = "send" | "purge" | "delete" | undefined;

/** Offers send, pause, purge and delete. Destructive actions require typing the queue's name. */
export function Actions({ description, onChange }: ActionsProps): ReactNode {
  const [open, setOpen] = useState<Open>();
  const toasts = Toast.useToastManager();
  const { queue } = description;
  const isPaused = description.pausedAtMs !== undefined;
  const close = (): void => setOpen(undefined);

  const togglePause = async (): Promise<void> => {
    try {
      await (isPaused ? queueApi.resumeQueue({ queue }) : queueApi.pauseQueue({ queue }));
      const description = isPaused
        ? "Its messages are delivered again."
        : "It accepts messages but delivers none.";
      toasts.add({ title: `${queue} ${isPaused ? "resumed" : "paused"}`, description });
    } catch (error) {
      toasts.add(errorToastOf(error, "The action failed"));
    }
    onChange();
  };

  return (
    <>
      <button type="button" className="button" onClick={() => setOpen("send")}>
        <Icon name="send" />
        Send message
      </button>
      <ActionMenu label={`More actions for ${queue}`}>
        <MenuItem icon={isPaused ? "play" : "pause"} onChoose={() => void togglePause()}>
          {isPaused ? "Resume" : "Pause"}
        </MenuItem>
        <MenuItem icon="clock" onChoose={() => goTo({ page: "queue", queue, tab: "schedules" })}>
          Schedules
        </MenuItem>
        <MenuItem icon="edit" onChoose={() => goTo({ page: "queue", queue, tab: "settings" })}>
          Settings
        </MenuItem>
        <Menu.Separator className="menu__line" />
        <MenuItem icon="empty" onChoose={() => setOpen("purge")} isDangerous>
          Purge …
        </MenuItem>
        <MenuItem icon="trash" onChoose={() => setOpen("delete")} isDangerous>
          Delete …
        </MenuItem>
      </ActionMenu>
      <SendMessage
        description={description}
        isOpen={open === "send"}
        onClose={close}
        onSent={onChange}
      />
      {open === "purge" && (
        <ConfirmRemoval
          removal={{ kind: "purgeQueue", queue }}
          onClose={close}
          name={queue}
          title={`Purge ${queue}`}
          note="A search does not limit the purge."
          action="Purge queue"
          onConfirm={async () => {
            await queueApi.purgeQueue({ queue });
            toasts.add({ title: `${queue} purged` });
            onChange();
          }}
        />
      )}
      {open === "delete" && (
        <ConfirmRemoval
          removal={{ kind: "deleteQueue", queue }}
          onClose={close}
          name={queue}
          title={`Delete ${queue}`}
          note="Producers and workers then get errors."
          action="Delete queue"
          onConfirm={async () => {
            await queueApi.deleteQueue({ queue });
            toasts.add({ title: `${queue} deleted` });
            goTo({ page: "queues" });
          }}
        />
      )}
    </>
  );
}
