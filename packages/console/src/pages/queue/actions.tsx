/** The action buttons and menu of the queue page. */
import { Menu } from "@base-ui/react/menu";
import { Toast } from "@base-ui/react/toast";
import type { DescribeQueueResponse } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { errorToastOf } from "../../api/problem.ts";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import { Icon, type IconName } from "../../components/icon.tsx";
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
      <Menu.Root>
        <Menu.Trigger className="button button--square" aria-label={`More actions for ${queue}`}>
          <Icon name="more" />
        </Menu.Trigger>
        <Menu.Portal>
          <Menu.Positioner sideOffset={6} align="end">
            <Menu.Popup className="menu">
              <Item icon={isPaused ? "play" : "pause"} onChoose={() => void togglePause()}>
                {isPaused ? "Resume" : "Pause"}
              </Item>
              <Item icon="clock" onChoose={() => goTo({ page: "queue", queue, tab: "schedules" })}>
                Schedules
              </Item>
              <Item icon="edit" onChoose={() => goTo({ page: "queue", queue, tab: "settings" })}>
                Settings
              </Item>
              <Menu.Separator className="menu__line" />
              <Item icon="empty" onChoose={() => setOpen("purge")} isDangerous>
                Purge …
              </Item>
              <Item icon="trash" onChoose={() => setOpen("delete")} isDangerous>
                Delete …
              </Item>
            </Menu.Popup>
          </Menu.Positioner>
        </Menu.Portal>
      </Menu.Root>
      <SendMessage
        description={description}
        isOpen={open === "send"}
        onClose={close}
        onSent={onChange}
      />
      <ConfirmByName
        isOpen={open === "purge"}
        onClose={close}
        name={queue}
        title={`Purge ${queue}`}
        text="Deletes every message in the queue, including those in flight. The queue itself is kept."
        action="Purge queue"
        onConfirm={async () => {
          await queueApi.purgeQueue({ queue });
          toasts.add({ title: `${queue} purged` });
          onChange();
        }}
      />
      <ConfirmByName
        isOpen={open === "delete"}
        onClose={close}
        name={queue}
        title={`Delete ${queue}`}
        text="Deletes the queue and all its messages. Producers and workers then get errors."
        action="Delete queue"
        onConfirm={async () => {
          await queueApi.deleteQueue({ queue });
          toasts.add({ title: `${queue} deleted` });
          goTo({ page: "queues" });
        }}
      />
    </>
  );
}

interface ItemProps {
  readonly icon: IconName;
  readonly onChoose: () => void;
  readonly isDangerous?: boolean;
  readonly children: ReactNode;
}

function Item({ icon, onChoose, isDangerous = false, children }: ItemProps): ReactNode {
  return (
    <Menu.Item
      className={`menu__item ${isDangerous ? "menu__item--danger" : ""}`}
      onClick={onChoose}
    >
      <Icon name={icon} />
      {children}
    </Menu.Item>
  );
}
