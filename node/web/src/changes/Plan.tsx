// The preview of a change: what it would stop, and what it would change.

import { ChangeType, type Effect } from "@v1/common";
import type { JSX } from "preact";
import { count, short, words } from "../model/format";
import { Callout, Limited } from "../ui/parts";
import type { Result } from "./change";
import { kindOf } from "./kinds";

export function Plan({ plan, outdated }: { plan: Result; outdated: boolean }): JSX.Element {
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
              : "changes nothing"}
        </span>
      </h3>
      <Limited items={disruptions} step={8}>
        {(it) => <Callout tone={it.blocking ? "bad" : "warn"} text={`${it.blocking ? "Blocked: " : ""}${it.text}`} />}
      </Limited>
      {plan.pending && <p>The profile keeps running, and leaves its server as soon as nothing blocks it.</p>}
      <Limited items={groups} step={8}>
        {([resource, effects]) => <Group resource={resource} effects={effects} />}
      </Limited>
    </section>
  );
}

function Group({ resource, effects }: { resource: string; effects: Effect[] }): JSX.Element {
  const whole = effects.find((it) => !it.field)?.change;
  const [tone, verb] =
    whole === ChangeType.CREATED
      ? ["good", "create"]
      : whole === ChangeType.DELETED
        ? ["bad", "delete"]
        : ["busy", "change"];
  const value = (text?: string): string =>
    text?.replace(/\b(directors|servers|lans|sans|pools|templates|qosPolicies)\//g, "") || "none";
  return (
    <div class="effect">
      <span class={`badge ${tone}`}>{verb}</span>
      <div>
        {kindOf(resource)?.noun} <b>{short(resource)}</b>
        <div class="muted differences">
          {effects
            .filter((it) => it.field)
            .map(({ field, before, after }) => (
              <span key={field}>
                {words(field).replaceAll(".", " ")}:{" "}
                {before && (
                  <>
                    <del>{value(before)}</del> →{" "}
                  </>
                )}
                <ins>{value(after)}</ins>
              </span>
            ))}
        </div>
      </div>
    </div>
  );
}
