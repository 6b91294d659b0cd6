// The main page: the whole fabric in one picture.

import { computed, signal } from "@preact/signals";
import type { JSX } from "preact";
import { KINDS } from "../changes/kinds";
import { Checkbox } from "../forms/Form";
import { count } from "../model/format";
import { matcher } from "../model/matching";
import { termsOf } from "../model/search";
import { all, cluster, hasRole, profilesOn } from "../model/store";
import { Filter, Limited, PageHead } from "../ui/parts";
import { Core } from "./Core";
import { Draggable } from "./drag";
import { FirstRun } from "./FirstRun";
import { MAX_CARDS, Servers, toneOf } from "./Servers";
import { isAsking, toggleAsking } from "./whatIf";

const filter = signal("");
const onlyProblems = signal(false);
const hasMany = computed(() => all("servers").length > MAX_CARDS);
const isEmpty = computed(() => all("profiles").every((it) => !it.binding));

const shown = computed(() => {
  if (!hasMany.value) return all("servers");
  const servers = all("servers").filter((it) => !onlyProblems.value || toneOf(it) !== "good");
  if (!filter.value.trim()) return servers;
  const matches = matcher(filter.value);
  return servers.filter((it) => [it, ...(profilesOn.value.get(it.name) ?? [])].flatMap(termsOf).some(matches));
});

const summary = computed(() =>
  [
    count(all("servers").length, "server"),
    count(all("profiles").length, "profile"),
    count(cluster.value?.boundAdapters ?? 0, "deployed adapter"),
  ].join(" · "),
);

export function Fabric(): JSX.Element {
  return (
    <>
      <PageHead title="Fabric" about={summary.value}>
        {hasMany.value && (
          <Checkbox
            label="Problems only"
            checked={onlyProblems.value}
            onChange={(it) => {
              onlyProblems.value = it;
            }}
          />
        )}
        {hasMany.value && <Filter label="Server, label or profile" text={filter} />}
        {(!isEmpty.value || isAsking.value) && (
          <button type="button" onClick={toggleAsking}>
            {isAsking.value ? "End what-if" : "What if…"}
          </button>
        )}
      </PageHead>
      {isEmpty.value && <FirstRun />}
      <div class={isAsking.value ? "fabric asking" : "fabric"}>
        <Core />
        <div class="rail-names" aria-hidden="true">
          <span>Rail A</span>
          <span>Rail B</span>
        </div>
        <Servers servers={shown.value} />
        {shown.value.length === 0 && (
          <p class="empty">{hasMany.value ? "No server matches." : "No server has joined yet."}</p>
        )}
      </div>
      <Tray />
    </>
  );
}

function Tray(): JSX.Element | null {
  const groups = Object.entries<{ name: string }[]>({
    Templates: all("templates"),
    "Not deployed": profilesOn.value.get("") ?? [],
  }).filter(([, it]) => it.length > 0);
  if (groups.length === 0 || !hasRole(KINDS.profiles.roles)) return null;
  return (
    <section class="card tray" aria-label="Ready to deploy">
      {groups.map(([label, items]) => (
        <div key={label} class="inline">
          <small>{label}</small>
          <Limited items={items} step={8}>
            {(it) => <Draggable key={it.name} name={it.name} />}
          </Limited>
        </div>
      ))}
      <small class="hint">Drag onto a server</small>
    </section>
  );
}
