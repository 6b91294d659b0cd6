// The address bar: `#/PAGE`, or `#/PAGE/RESOURCE` with the details of a resource beside the page.

import { computed, signal } from "@preact/signals";

const hash = signal(location.hash);
addEventListener("hashchange", () => {
  hash.value = location.hash;
});

export const page = computed(() => hash.value.split("/")[1] || "fabric");
export const selected = computed(() => hash.value.split("/").slice(2).join("/"));

export function href(resource: string): string {
  return `#/${page.value}${resource && "/"}${resource}`;
}

export function select(resource: string): void {
  location.hash = href(resource);
}
