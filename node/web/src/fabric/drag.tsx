// Drag and drop of templates and profiles onto servers. The details of each have a button that does the same.

import type { JSX } from "preact";
import { begin } from "../changes/change";
import { KINDS } from "../changes/kinds";
import { deployTemplate, place } from "../changes/operations";
import { short } from "../model/format";
import { href } from "../model/route";
import { get, hasRole } from "../model/store";
import { Icon } from "../ui/Icon";

/** Browsers hide the data of a drag until the drop, but a target must know earlier whether it accepts it. */
let dragged = "";
let target: HTMLElement | undefined;

function highlight(next?: HTMLElement): void {
  if (next === target) return;
  target?.removeAttribute("data-drop");
  next?.setAttribute("data-drop", "");
  target = next;
}

function end(): void {
  dragged = "";
  highlight();
}

export function Draggable({ name }: { name: string }): JSX.Element {
  const allowed = hasRole(KINDS.profiles.roles);
  return (
    <a
      class="chip"
      href={href(name)}
      draggable={allowed}
      onDragStart={() => {
        dragged = name;
      }}
      onDragEnd={end}
    >
      {allowed && <Icon name="grip" />}
      <span>{short(name)}</span>
    </a>
  );
}

function hover(event: DragEvent): void {
  const tile = (event.target as Element).closest<HTMLElement>("[data-server]");
  const accepts = tile && dragged && get("profiles", dragged)?.binding?.server !== tile.dataset.server;
  highlight(accepts ? tile : undefined);
  if (accepts) event.preventDefault();
}

/** For an element whose descendants have a `data-server` attribute. */
export const dropZone = {
  onDragEnter: hover,
  onDragOver: hover,
  onDragLeave(event: DragEvent): void {
    if (!target?.contains(event.relatedTarget as Node)) highlight();
  },
  onDrop(event: DragEvent): void {
    hover(event);
    const [server, profile] = [target?.dataset.server, get("profiles", dragged)];
    if (server && profile) begin(place(profile, server));
    else if (server && get("templates", dragged)) begin(deployTemplate(dragged, server));
    end();
  },
};
