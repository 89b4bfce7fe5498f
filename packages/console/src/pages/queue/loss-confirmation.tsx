/** Asks before a shorter retention period or history deletes stored messages or their records. */
import { describeAttributeLosses, type StoragePeriods } from "@kqueuey/client/shared";
import { type ReactNode, useState } from "react";
import { readerOf } from "../../api/reader.ts";
import { Confirm } from "../../components/confirm.tsx";

/** The question, and the dialog that the caller must render. */
interface LossConfirmation {
  /** Resolves to whether the change may be saved. It asks only if the new periods delete something. */
  readonly confirm: (queue: string, periods: StoragePeriods) => Promise<boolean>;
  readonly dialog: ReactNode;
}

interface Question {
  readonly text: string;
  readonly answer: (isConfirmed: boolean) => void;
}

/** Returns the confirmation for one settings form. */
export function useLossConfirmation(): LossConfirmation {
  const [question, setQuestion] = useState<Question>();
  const confirm = async (queue: string, periods: StoragePeriods): Promise<boolean> => {
    const text = (await describeAttributeLosses(readerOf(), queue, periods)).join(" ");
    if (text === "") return true;
    const isConfirmed = await new Promise<boolean>((answer) => setQuestion({ text, answer }));
    setQuestion(undefined);
    return isConfirmed;
  };
  const dialog = question && (
    <Confirm
      isOpen
      onClose={() => question.answer(false)}
      title="This change deletes data"
      text={`${question.text} Deleted data cannot be restored.`}
      action="Save and delete"
      onConfirm={() => {
        question.answer(true);
        return Promise.resolve(undefined);
      }}
    />
  );
  return { confirm, dialog };
}
