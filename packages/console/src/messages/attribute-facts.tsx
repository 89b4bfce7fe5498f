/** The attributes of a message, as rows of a list of facts. */
import type { MessageAttribute } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { DownloadButton } from "../components/download-button.tsx";
import { Fact } from "../components/fact.tsx";
import { LongText } from "../components/long-text.tsx";
import { asBase64, bodyOf, fileNameOf, withVisibleControls } from "./body-views.ts";

const SHOWN_LENGTH = 1_000;

/** Shows each attribute with its type and its exact value, which is in Base64 if it is binary. */
export function AttributeFacts({
  attributes,
}: {
  readonly attributes: readonly MessageAttribute[];
}): ReactNode {
  return attributes.map(({ name, type, value }) => {
    const content = bodyOf(value);
    return (
      <Fact key={name} name={name}>
        <div className="attribute">
          <div>
            <LongText text={content.text ?? asBase64(content)} length={SHOWN_LENGTH}>
              {(shown) => <code className="attribute__value">{withVisibleControls(shown)}</code>}
            </LongText>
          </div>
          <span className="quiet">
            {withVisibleControls(type || "String")}
            {content.text === undefined && " in Base64"}
          </span>
          <DownloadButton
            bytes={content.bytes}
            fileName={fileNameOf(name, content)}
            label={`Download attribute ${name}`}
          />
        </div>
      </Fact>
    );
  });
}
