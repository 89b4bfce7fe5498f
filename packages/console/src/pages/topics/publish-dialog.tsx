/** The dialog that publishes a message to a topic. */
import { Toast } from "@base-ui/react/toast";
import { isFifoQueueName, type Subscription } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { topicApi } from "../../api/clients.ts";
import { Dialog } from "../../components/dialog.tsx";
import { Field, Form, textIn } from "../../components/form.tsx";
import { attributesOf } from "../../messages/message-attributes.ts";
import { newRequestId } from "../../messages/new-message.ts";
import { sentence } from "../../text/format.ts";
import { describeTrial, type Sample, SampleFields, trySample } from "./sample.tsx";

interface PublishDialogProps {
  readonly topic: string;
  readonly subscriptions: readonly Subscription[];
  readonly initial: Sample;
  readonly onClose: () => void;
}

/** Publishes one message. All attempts share a request id, so a retry after a lost response is not stored twice. */
export function PublishDialog({
  topic,
  subscriptions,
  initial,
  onClose,
}: PublishDialogProps): ReactNode {
  const toasts = Toast.useToastManager();
  const [sample, setSample] = useState(initial);
  const [requestId] = useState(newRequestId);
  const publish = async (form: FormData): Promise<string | undefined> => {
    if (sample.body === "") return "The body must not be empty.";
    const attributes = attributesOf(sample.attributes);
    if (typeof attributes === "string") return attributes;
    const groupId = textIn(form, "group").trim();
    const message = {
      body: { case: "text", value: sample.body },
      attributes,
      ...(groupId !== "" && { groupId }),
    } as const;
    const [result] = (await topicApi.publish({ topic, messages: [message], requestId })).results;
    if (result?.messageId === undefined)
      return sentence(result?.error?.message ?? "the message was rejected");
    toasts.add(
      result.duplicate
        ? { title: "Dropped as a duplicate of an earlier message" }
        : {
            title: "Message published",
            description: describeTrial(trySample(sample, subscriptions)),
          },
    );
    onClose();
    return undefined;
  };
  return (
    <Dialog
      isOpen
      onClose={onClose}
      title={`Publish to ${topic}`}
      text="Every queue whose filter matches gets a copy."
    >
      <Form action="Publish" onSubmit={publish} onCancel={onClose}>
        <SampleFields sample={sample} onChange={setSample} />
        {isFifoQueueName(topic) && (
          <Field label="Message group" hint="Messages of one group are delivered in order.">
            <input name="group" defaultValue="test" spellCheck={false} autoComplete="off" />
          </Field>
        )}
      </Form>
    </Dialog>
  );
}
