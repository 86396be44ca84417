// The choice between the light and the dark colors. It follows the system until the user chooses.

import { useEffect, useState } from "preact/hooks";

export type Theme = "light" | "dark";

const system = matchMedia("(prefers-color-scheme: dark)");
const changes = new EventTarget();
let chosen = remembered();

function remembered(): Theme | undefined {
  try {
    const stored = localStorage.getItem("flotilla-theme");
    return stored === "light" || stored === "dark" ? stored : undefined;
  } catch {
    return undefined; // the browser denies storage
  }
}

const current = (): Theme => chosen ?? (system.matches ? "dark" : "light");

export function applyTheme(): void {
  document.documentElement.dataset.theme = current();
  changes.dispatchEvent(new Event("change"));
}

system.addEventListener("change", applyTheme);

export function chooseTheme(theme: Theme): void {
  chosen = theme;
  applyTheme();
  try {
    localStorage.setItem("flotilla-theme", theme);
  } catch {
    // The choice then lasts until the page is closed.
  }
}

export function useTheme(): Theme {
  const [theme, setTheme] = useState(current);
  useEffect(() => {
    const update = () => setTheme(current());
    changes.addEventListener("change", update);
    return () => changes.removeEventListener("change", update);
  }, []);
  return theme;
}

/** Returns a color of the style sheet, for a canvas. */
export const color = (name: string): string =>
  getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
