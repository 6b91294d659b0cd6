// The preview of a change: what it would stop, and what it would change.

import { ChangeType, type Effect } from "@v1/common";
import type { JSX } from "preact";
import { count, mbps, short } from "../model/format";
import type { Condition } from "../model/health";
import { term } from "../model/wording";
import { Badge, Callout, Limited } from "../ui/parts";
import type { Result } from "./change";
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
    <section class="plan" aria-label="Plan">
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
        {(it) => <Callout tone={it.blocking ? "bad" : "warn"} text={`${it.blocking ? "Blocked: " : ""}${it.text}`} />}
      </Limited>
      <Limited items={plan.warnings} step={8}>
        {(warning) => <Callout tone="warn" text={warning.text} />}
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
  if (field.endsWith("_mbps") && /^\d+$/.test(text)) return mbps(Number(text)) || "none";
  return text.replace(/ \(epoch \d+\)|^\S+ \(releasing(?:, then (\S+))?\)$/, "$1") || "none";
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
            .map(({ field, change, before, after }) => (
              <span key={field}>
                {term(field)}: {before && value(field, before)}
                {change !== ChangeType.DELETED && (
                  <>
                    {before && " → "}
                    <ins>{value(field, after)}</ins>
                  </>
                )}
              </span>
            ))}
        </div>
      </div>
    </div>
  );
}
