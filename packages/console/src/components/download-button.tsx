/** The button that saves bytes as a file. */
import type { ReactNode } from "react";
import { Icon } from "./icon.tsx";

interface DownloadButtonProps {
  readonly bytes: Uint8Array;
  readonly fileName: string;
  /** The accessible name, which says what is downloaded. */
  readonly label: string;
  /** Without a text, the button shows only its icon. */
  readonly children?: string;
}

/** How long the browser has to start reading the file. */
const URL_LIFETIME_MS = 60_000;

/** Downloads the exact bytes. Their type is opaque, so that the browser never renders a user's content. */
export function DownloadButton({
  bytes,
  fileName,
  label,
  children,
}: DownloadButtonProps): ReactNode {
  const download = (): void => {
    const link = document.createElement("a");
    const file = new Blob([bytes.slice()], { type: "application/octet-stream" });
    link.href = URL.createObjectURL(file);
    link.download = fileName;
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), URL_LIFETIME_MS);
  };
  const className = `button button--small${children === undefined ? " button--bare" : ""}`;
  return (
    <button type="button" className={className} aria-label={label} title={label} onClick={download}>
      <Icon name="download" />
      {children}
    </button>
  );
}
