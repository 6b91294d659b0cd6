// The preview of a change: what it would stop, and what it would change.

import { ChangeType, type Effect } from "@v1/common";
import type { JSX } from "preact";
import { count, mbps, short } from "../model/format";
import type { Condition } from "../model/health";
import { term } from "../model/wording";
import { Badge, Limited } from "../ui/parts";
import type { Result } from "./change";
import { Explanation } from "./Explanation";
import { kindOf } from "./kinds";

export function Plan({
  plan,
  outdated,
  hasSecret,
}: {
  plan: Result;
  outdated: boolean;
  hasSecret: boolean;
}): JSX.Element {
  const groups = [...Map.groupBy(plan.effects, (it) => it.resource)];
  const disruptions = plan.disruptions.toSorted((a, b) => Number(b.blocking) - Number(a.blocking));
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it
    <section class="plan" aria-label="Plan" tabIndex={0}>
      <h3>
        Plan{" "}
        <span class="muted">
          {outdated
            ? "updating…"
            : groups.length > 0
              ? `changes ${count(groups.length, "resource")}`
              : hasSecret
                ? "replaces a secret"
                : "changes nothing"}
        </span>
      </h3>
      <Limited items={disruptions} step={8}>
        {(it) => (
          <Explanation tone={it.blocking ? "bad" : "warn"} text={`${it.blocking ? "Blocked: " : ""}${it.text}`} />
        )}
      </Limited>
      <Limited items={plan.warnings} step={8}>
        {(warning) => <Explanation tone="warn" text={warning.text} />}
      </Limited>
      {plan.pending && <p>The profile keeps running, and leaves its server as soon as nothing blocks it.</p>}
      <Limited items={groups} step={8}>
        {([resource, effects]) => <Group resource={resource} effects={effects} />}
      </Limited>
    </section>
  );
}

const BADGES: Partial<Record<ChangeType, Condition>> = {
  [ChangeType.CREATED]: ["good", "create"],
  [ChangeType.DELETED]: ["bad", "delete"],
};

/** Drops the details of the protocol: epochs, and the intermediate state of a move. */
function value(field: string, text = ""): string {
  if (field === "description") return text || "none";
  if (text === "true" || text === "false") return text === "true" ? "yes" : "no";
  if (field.endsWith("_mbps") && /^\d+$/.test(text)) return mbps(Number(text)) || "none";
  return text.replace(/ \(epoch \d+\)|^\S+ \(releasing(?:, then (\S+))?\)$/, "$1") || "none";
}

function Difference({ effect: { field, change, before, after } }: { effect: Effect }): JSX.Element {
  if (field === "start_requested_at_revision") return <ins>the service starts again</ins>;
  const isMember = field.endsWith("]") && /^(true|yes)$/.test(before ?? after ?? "");
  if (isMember) return after ? <ins>{term(field)}</ins> : <span>{term(field)}: no longer</span>;
  return (
    <span>
      {term(field)}: {before && value(field, before)}
      {change !== ChangeType.DELETED && (
        <>
          {before && " → "}
          <ins>{value(field, after ?? (before === "true" ? "false" : ""))}</ins>
        </>
      )}
    </span>
  );
}

function Group({ resource, effects }: { resource: string; effects: Effect[] }): JSX.Element {
  return (
    <div class="effect">
      <Badge is={BADGES[effects[0]?.change ?? ChangeType.UPDATED] ?? ["busy", "change"]} />
      <div>
        {kindOf(resource)?.noun} <b>{short(resource)}</b>
        <div class="muted differences">
          {effects
            .filter((it) => it.field)
            .map((it) => (
              <Difference key={it.field} effect={it} />
            ))}
        </div>
      </div>
    </div>
  );
}
