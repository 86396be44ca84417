// A page of the manual, which the scheduler embeds and converts to HTML.

import { useEffect, useRef } from "preact/hooks";
import { useOnce } from "../api/poll";
import { Loaded } from "../parts/layout";
import type { Route } from "../route";

export function Manual({ route }: { route: Route }) {
  const page = route.query.get("page") ?? "README.md";
  const answer = useOnce<{ html: string }>(`manual?page=${encodeURIComponent(page)}`);
  return <Loaded answer={answer}>{({ html }) => <Page html={html} section={route.query.get("section")} />}</Loaded>;
}

function Page({ html, section }: { html: string; section: string | null }) {
  const article = useRef<HTMLElement>(null);
  useEffect(() => {
    // These scroll sideways, which the keyboard can do only if they take the focus.
    for (const box of article.current?.querySelectorAll<HTMLElement>("pre, table") ?? []) box.tabIndex = 0;

    const heading = document.getElementById(`manual-${section}`) ?? article.current?.querySelector("h1");
    if (!heading) return;
    heading.tabIndex = -1;
    heading.focus({ preventScroll: true });
    heading.scrollIntoView();
  }, [html, section]);

  // The HTML comes from the binary alone, and has no text of the cluster or its users.
  return <article ref={article} class="card manual" dangerouslySetInnerHTML={{ __html: html }} />;
}
