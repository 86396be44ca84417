// The search field and its list of results. Queries and snippets enter the page only as text nodes.

import { Query, type Section } from "./search";

declare global {
  interface Window {
    manualSections?: Section[];
  }
}

const maxResults = 30;

export function enableSearch(form: HTMLFormElement, root: URL): void {
  const input = form.querySelector("input");
  const panel = form.querySelector<HTMLElement>(".results");
  const status = form.querySelector("[role=status]");
  const list = form.querySelector("ol");
  if (!input || !panel || !status || !list) return;

  let loading: Promise<Section[] | undefined> | undefined;
  const close = () => {
    panel.hidden = true;
  };

  const update = async () => {
    panel.hidden = input.value.trim() === "";
    if (!loading) status.textContent = "Loading…";
    loading ??= loadSections(root);

    const sections = await loading;
    if (!sections) {
      loading = undefined; // the next key tries again
      status.textContent = "The search index did not load. Check your connection, and try again.";
      return;
    }

    const query = new Query(input.value);
    const found = query.find(sections);
    status.textContent = summary(found.length, input.value.trim());
    list.replaceChildren(...found.slice(0, maxResults).map((section) => result(section, query, root)));
    panel.scrollTop = 0;
  };

  input.addEventListener("focus", update);
  input.addEventListener("input", update);
  list.addEventListener("click", close);

  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    await update();
    list.querySelector("a")?.click();
  });

  form.addEventListener("keydown", (event) => {
    if (event.key === "Escape") {
      input.focus();
      close();
    } else if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      event.preventDefault();
      const stops: HTMLElement[] = [input, ...list.querySelectorAll("a")];
      const position = stops.indexOf(event.target as HTMLElement);
      stops[position + (event.key === "ArrowDown" ? 1 : -1)]?.focus();
    }
  });

  for (const type of ["click", "focusin"]) {
    document.addEventListener(type, (event) => {
      if (!form.contains(event.target as Node)) close();
    });
  }

  document.addEventListener("keydown", (event) => {
    if (event.key !== "/" || event.target === input || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    input.focus();
    input.select();
  });
}

/** Loads the index as a script, because fetch does not work in a page that is opened as a file. */
function loadSections(root: URL): Promise<Section[] | undefined> {
  return new Promise((resolve) => {
    const script = document.createElement("script");
    script.src = new URL("search-index.js", root).href;
    script.onload = () => resolve(window.manualSections);
    script.onerror = () => resolve(undefined);
    document.head.append(script);
  });
}

function summary(found: number, typed: string): string {
  if (found === 0) return `No section matches “${typed}”.`;
  if (found > maxResults) return `The best ${maxResults} of ${found} sections`;
  return found === 1 ? "1 section" : `${found} sections`;
}

function result(section: Section, query: Query, root: URL): HTMLElement {
  const marked = (text: string) =>
    query.mark(text).map((piece) => (piece.marked ? element("mark", piece.text) : piece.text));

  const link = element("a", element("strong", ...marked(section.heading)));
  link.href = new URL(section.address, root).href;
  if (section.page !== section.heading) link.append(" ", element("small", section.page));
  link.append(" ", element("span", ...marked(query.snippet(section.text))));
  return element("li", link);
}

function element<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, ...children: (Node | string)[]) {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}
