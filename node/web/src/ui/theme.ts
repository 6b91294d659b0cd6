// The theme follows the system until the user switches to the other one.

import { signal } from "@preact/signals";

/** For what is drawn on a canvas, which the style sheet does not reach. */
export const themeChanges = signal(0);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", applyTheme);

export function applyTheme(): void {
  document.documentElement.style.colorScheme = localStorage.getItem("theme") ?? "";
  themeChanges.value++;
}

export function toggleTheme(): void {
  const opposite = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  if (localStorage.getItem("theme") === opposite) localStorage.removeItem("theme");
  else localStorage.setItem("theme", opposite);
  applyTheme();
}
