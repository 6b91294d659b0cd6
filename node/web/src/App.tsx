// The frame around the pages.

import { computed, useSignalEffect } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { logOut } from "./api/session";
import { ChangeDialog } from "./changes/ChangeDialog";
import { current, notice } from "./changes/change";
import { Details } from "./details/Details";
import { Activity } from "./fabric/Activity";
import { capital, count, short } from "./model/format";
import { findings } from "./model/health";
import { page, selected } from "./model/route";
import { caller, cluster, loaded, loggedOut, offline } from "./model/store";
import { GROUPS, HOME } from "./pages/pages";
import { Icon } from "./ui/Icon";
import { Callout, Prose } from "./ui/parts";
import { Search } from "./ui/Search";
import { toggleTheme } from "./ui/theme";

/** A switch to another director takes less, and needs no warning. */
const OUTAGE_MS = 1000;
const NOTICE_MS = 5000;

const shown = computed(
  () =>
    Object.values(GROUPS)
      .flat()
      .find((it) => it.path === page.value) ?? HOME,
);
const problems = computed(() => findings.value.length);

export function App(): JSX.Element {
  const { View, path } = shown.value;
  if (loggedOut.value) return <Login />;
  return (
    <div class="app">
      <Header />
      <Navigation />
      <main key={path} tabIndex={-1}>
        {loaded.value ? <View /> : <h1 class="empty">Loading…</h1>}
      </main>
      {loaded.value &&
        (selected.value ? (
          <Details key={selected.value} name={selected.value} />
        ) : (
          shown.value === HOME && <Activity />
        ))}
      {current.value && <ChangeDialog change={current.value} />}
      <Notice />
    </div>
  );
}

function Header(): JSX.Element {
  const { name = "", answeredBy = "" } = cluster.value ?? {};
  const title = `${problems.value ? `(${problems.value}) ` : ""}${shown.value.title} · ${name} · Twinrail`;
  useEffect(() => {
    document.title = title;
  }, [title]);
  return (
    <header>
      <button type="button" class="skip" onClick={() => document.querySelector("main")?.focus()}>
        Skip to the content
      </button>
      <a class="brand" href="#/fabric">
        <img src="/icon.svg" alt="" width="24" height="24" />
        <b>Twinrail</b>
        <span class="muted clip">{name}</span>
      </a>
      <Search />
      <div class="inline">
        {problems.value > 0 && (
          <a class="badge warn" href="#/fabric">
            {count(problems.value, "problem")}
          </a>
        )}
        <span class={`badge ${offline.value || !answeredBy ? "warn" : "good optional"}`}>
          {offline.value || !answeredBy ? "connecting" : `live via ${short(answeredBy)}`}
        </span>
        <span class="muted optional">{caller.value?.caCertificate && short(caller.value.user || "root")}</span>
        <button type="button" class="quiet" aria-label="Switch theme" title="Switch theme" onClick={toggleTheme}>
          <Icon name="theme" />
        </button>
        <button type="button" class="quiet" aria-label="Log out" title="Log out" onClick={logOut}>
          <Icon name="exit" />
        </button>
      </div>
      {offline.value && <Outage />}
    </header>
  );
}

function Outage(): JSX.Element | null {
  const [lasting, setLasting] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLasting(true), OUTAGE_MS);
    return () => clearTimeout(timer);
  }, []);
  return lasting ? (
    <div class="outage" role="alert">
      <Callout tone="bad" text={`This view is out of date: ${offline.value}.`} />
    </div>
  ) : null;
}

function Navigation(): JSX.Element {
  return (
    <nav aria-label="Pages">
      {Object.entries(GROUPS).map(([group, pages]) => (
        <div key={group}>
          <small>{group}</small>
          {pages.map((it) => (
            <a key={it.path} href={`#/${it.path}`} aria-current={it === shown.value && "page"}>
              {it.title}
            </a>
          ))}
        </div>
      ))}
    </nav>
  );
}

function Notice(): JSX.Element {
  useSignalEffect(() => {
    const timer = notice.value
      ? setTimeout(() => {
          notice.value = "";
        }, NOTICE_MS)
      : undefined;
    return () => clearTimeout(timer);
  });
  return <output class="notice">{notice.value && <span>{notice.value}</span>}</output>;
}

function Login(): JSX.Element {
  const advice =
    location.protocol === "https:"
      ? `Run \`twinrail web login ${location.origin}\` and open the link that it prints, or ask a cluster admin for a link.`
      : "Open the newest link that `twinrail web` has printed in its terminal.";
  return (
    <main class="card login">
      <img src="/icon.svg" alt="" width="40" height="40" />
      <h1>Log in to Twinrail</h1>
      <Callout tone="idle" text={`${capital(loggedOut.value)}.`} />
      <p>
        <Prose text={advice} />
      </p>
    </main>
  );
}
