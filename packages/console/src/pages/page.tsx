/** The layout that all pages share. */
import { type ReactNode, useEffect, useRef } from "react";
import { useMayChange } from "../components/if-may-change.tsx";

interface PageProps {
  readonly title: string;
  /** Breadcrumbs above the title. */
  readonly breadcrumbs?: ReactNode;
  /** Badges beside the title. */
  readonly badges?: ReactNode;
  /** The controls that change something. */
  readonly actions?: ReactNode;
  readonly children: ReactNode;
}

let visits = 0;

/** Renders a page's heading and content. After navigation the heading gets the focus, as it would after a page load. */
export function Page({ title, breadcrumbs, badges, actions, children }: PageProps): ReactNode {
  const heading = useRef<HTMLHeadingElement>(null);
  const mayChange = useMayChange();
  useEffect(() => {
    document.title = `${title} · KQueuey`;
    if (visits++ > 0) heading.current?.focus({ preventScroll: true });
  }, [title]);
  return (
    <>
      <header className="page__head">
        <div className="page__titles">
          {breadcrumbs}
          <div className="page__title">
            <h1 ref={heading} tabIndex={-1}>
              {title}
            </h1>
            {badges}
          </div>
        </div>
        {mayChange && actions !== undefined && <div className="page__actions">{actions}</div>}
      </header>
      {children}
    </>
  );
}
