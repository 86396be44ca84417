// The script of the manual's static site. The pages and the menu also work without it.

import { enableSearch } from "./search-box";

// This script lies in the site's root, wherever the site is published.
const root = new URL(".", (document.currentScript as HTMLScriptElement).src);

/** Calls a function now, and whenever the result of a media query changes. */
function follow(query: string, apply: (matches: boolean) => void): void {
  const media = matchMedia(query);
  media.addEventListener("change", () => apply(media.matches));
  apply(media.matches);
}

follow("(prefers-color-scheme: dark)", (dark) => {
  document.documentElement.dataset.theme = dark ? "dark" : "light";
});

document.addEventListener("DOMContentLoaded", () => {
  const form = document.querySelector<HTMLFormElement>("form[role=search]");
  if (form) enableSearch(form, root);

  // From this width, frame.css gives the table of contents its own column.
  const contents = document.querySelector<HTMLDetailsElement>(".contents details");
  follow("(min-width: 1240px)", (wide) => contents?.toggleAttribute("open", wide));

  // In a long chapter, the current page may be below the end of the window.
  const menu = document.getElementById("site-menu");
  const current = menu?.querySelector<HTMLElement>("[open] [aria-current]");
  if (menu && current && current.offsetTop > 0.8 * menu.clientHeight) {
    menu.scrollTop = current.offsetTop - menu.clientHeight / 2;
  }

  // Code and tables scroll sideways, which the keyboard can do only if they take the focus.
  for (const box of document.querySelectorAll<HTMLElement>("article :is(pre, table)")) box.tabIndex = 0;

  // A browser would rather give a sentence one word a line than let its table scroll.
  for (const cell of document.querySelectorAll("td")) cell.classList.toggle("sentence", cell.textContent.length > 50);
});
