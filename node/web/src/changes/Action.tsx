// A button that opens the dialog of a change. It is hidden from users who lack the role.

import type { JSX } from "preact";
import { hasRole } from "../model/store";
import { begin, type Change } from "./change";
import type { Kind } from "./kinds";

export interface ActionProps {
  kind: Pick<Kind, "roles">;
  label: string;
  change(): Change;
  look?: "primary" | "danger";
}

export function Action({ kind, label, change, look }: ActionProps): JSX.Element | null {
  if (!hasRole(kind.roles)) return null;
  return (
    <button type="button" class={look} onClick={() => begin(change())}>
      {label}
    </button>
  );
}
