// The address bar: `#/PAGE`, or `#/PAGE/RESOURCE` with the details of a resource beside the page.
// `#/log/RESOURCE` and `#/history/RESOURCE` give the whole page to the resource.

import { computed, effect, signal } from "@preact/signals";

const hash = signal(location.hash);
addEventListener("hashchange", () => {
  hash.value = location.hash;
});

export const page = computed(() => hash.value.split("/")[1] || "fabric");
export const selected = computed(() => hash.value.split("/").slice(2).join("/"));

export const isFullPage = computed(() => page.value === "log" || page.value === "history");

/** The page beside which details open. Links on a full page lead back to it. */
const basePage = signal("fabric");
effect(() => {
  if (!isFullPage.value) basePage.value = page.value;
});

export function href(resource: string): string {
  return `#/${basePage.value}${resource && "/"}${resource}`;
}

export function select(resource: string): void {
  location.hash = href(resource);
}
