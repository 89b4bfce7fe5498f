/** The action buttons and menu of the queue page. */
import { Menu } from "@base-ui/react/menu";
import { Toast } from "@base-ui/react/toast";
import { type DescribeQueueResponse, managedQueueNameOf } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { queueApi } from "../../api/clients.ts";
import { errorToastOf } from "../../api/problem.ts";
import { ActionMenu, MenuItem } from "../../components/action-menu.tsx";
import { ConfirmByName } from "../../components/confirm-by-name.tsx";
import { Icon } from "../../components/icon.tsx";
import { goTo } from "../../routes.ts";
import { plural } from "../../text/format.ts";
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
  const { queue, available, inFlight, delayed, attributes } = description;
  const messages = plural(available + inFlight + delayed, "message");
  const letters =
    attributes?.deadLetter?.queue === managedQueueNameOf(queue)
      ? ", and also its dead letters"
      : "";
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
      <ConfirmByName
        isOpen={open === "purge"}
        onClose={close}
        name={queue}
        title={`Purge ${queue}`}
        text={`Deletes every message in the queue, including those in flight and those that a search hides. It now has ${messages}. The queue itself is kept.`}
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
        text={`Deletes the queue with its ${messages}${letters}. Producers and workers then get errors.`}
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
