/** Client-side navigation between the console's pages. */
import type { AnchorHTMLAttributes, MouseEvent, ReactNode } from "react";
import { addressOf, goTo, type Place } from "../place.ts";

type LinkProps = Omit<AnchorHTMLAttributes<HTMLAnchorElement>, "href"> & {
  readonly to: Place;
  readonly children: ReactNode;
};

/** A real anchor, so that it can open in a new tab. A plain click navigates without a page load. */
export function Link({ to, children, ...rest }: LinkProps): ReactNode {
  const follow = (event: MouseEvent): void => {
    const isPlain =
      event.button === 0 && !(event.metaKey || event.ctrlKey || event.shiftKey || event.altKey);
    if (!isPlain || event.defaultPrevented) return;
    event.preventDefault();
    goTo(to);
  };
  return (
    <a {...rest} href={addressOf(to)} onClick={follow}>
      {children}
    </a>
  );
}
