/** The dialogs of the topic page. */
import { Toast } from "@base-ui/react/toast";
import { formatCopies, type Subscription } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { topicApi } from "../../api/clients.ts";
import { ConfirmRemoval } from "../../components/confirm-removal.tsx";
import { goTo } from "../../routes.ts";
import { PublishDialog } from "./publish-dialog.tsx";
import type { Sample } from "./sample.tsx";
import { SubscribeDialog } from "./subscribe-dialog.tsx";

/** What the user has chosen to do with a topic. */
export type TopicAction =
  | { readonly kind: "publish"; readonly sample: Sample }
  | { readonly kind: "subscribe"; readonly edited?: Subscription }
  | { readonly kind: "unsubscribe" | "discard"; readonly queue: string }
  | { readonly kind: "delete" };

interface TopicDialogProps {
  readonly topic: string;
  readonly subscriptions: readonly Subscription[];
  readonly action: TopicAction;
  readonly onClose: () => void;
}

/** Shows the dialog for an action. */
export function TopicDialog({ action, ...props }: TopicDialogProps): ReactNode {
  const toasts = Toast.useToastManager();
  const { topic, onClose } = props;
  switch (action.kind) {
    case "publish":
      return <PublishDialog {...props} initial={action.sample} />;
    case "subscribe":
      return <SubscribeDialog {...props} edited={action.edited} />;
    case "unsubscribe":
      return (
        <ConfirmRemoval
          removal={{ kind: "unsubscribe", topic, queue: action.queue }}
          onClose={onClose}
          title={`Unsubscribe ${action.queue}`}
          note="The queue gets no new messages from this topic."
          action="Unsubscribe"
          onConfirm={async () => {
            await topicApi.unsubscribe({ topic, queue: action.queue });
            toasts.add({ title: `${action.queue} unsubscribed` });
          }}
        />
      );
    case "discard":
      return (
        <ConfirmRemoval
          removal={{ kind: "discard", topic, queue: action.queue }}
          onClose={onClose}
          name={action.queue}
          title={`Discard the backlog of ${action.queue}`}
          note="They count as dropped, and cannot be restored."
          action="Discard backlog"
          onConfirm={async () => {
            const { discarded } = await topicApi.discardBacklog({ topic, queue: action.queue });
            toasts.add({ title: `${formatCopies(discarded)} discarded` });
          }}
        />
      );
    case "delete":
      return (
        <ConfirmRemoval
          removal={{ kind: "deleteTopic", topic }}
          onClose={onClose}
          name={topic}
          title={`Delete ${topic}`}
          note="Publishers then get errors. The queues keep their messages."
          action="Delete topic"
          onConfirm={async () => {
            await topicApi.deleteTopic({ topic });
            toasts.add({ title: `${topic} deleted` });
            goTo({ page: "topics" });
          }}
        />
      );
  }
}
