// The frame around the pages.

import { computed, useSignalEffect } from "@preact/signals";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { logOut } from "./api/session";
import { ChangeDialog } from "./changes/ChangeDialog";
import { current, followed, NOTICE_MS, notice } from "./changes/change";
import { Details } from "./details/Details";
import { Activity } from "./fabric/Activity";
import { capital, short } from "./model/format";
import { doubt, faults } from "./model/problems";
import { isFullPage, page, selected } from "./model/route";
import { caller, cluster, loaded, loggedOut } from "./model/store";
import { FULL_PAGES, GROUPS, HOME } from "./pages/pages";
import { Badges, Outage } from "./status/Badges";
import { FollowedTask } from "./status/tasks";
import { Icon } from "./ui/Icon";
import { Callout, Prose } from "./ui/parts";
import { Search } from "./ui/Search";
import { toggleTheme } from "./ui/theme";

const shown = computed(
  () => [...Object.values(GROUPS).flat(), ...FULL_PAGES].find((it) => it.path === page.value) ?? HOME,
);
const problems = computed(() => faults.value.length);

export function App(): JSX.Element {
  const { View, path } = shown.value;
  if (loggedOut.value) return <Login />;
  return (
    <div class={doubt.value ? "app in-doubt" : "app"}>
      <Header />
      <Navigation />
      <main key={isFullPage.value ? path + selected.value : path} tabIndex={-1}>
        {loaded.value ? <View /> : <h1 class="empty">Loading…</h1>}
      </main>
      {loaded.value &&
        !isFullPage.value &&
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
  const name = cluster.value?.name ?? "";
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
      <Badges />
      <div class="inline">
        <span class="muted optional">{caller.value?.caCertificate && short(caller.value.user || "root")}</span>
        <button type="button" class="quiet" aria-label="Switch theme" title="Switch theme" onClick={toggleTheme}>
          <Icon name="theme" />
        </button>
        <button type="button" class="quiet" aria-label="Log out" title="Log out" onClick={logOut}>
          <Icon name="exit" />
        </button>
      </div>
      <Outage />
    </header>
  );
}

function Navigation(): JSX.Element {
  // On a phone, the links are one row that scrolls.
  useEffect(() => {
    document.querySelector("nav [aria-current=page]")?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [shown.value]);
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
  return (
    <div class="notice" role="status">
      {notice.value && <span>{notice.value}</span>}
      {followed.value && <FollowedTask key={followed.value} name={followed.value} />}
    </div>
  );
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
      {current.value && (
        <Callout
          tone="busy"
          text={`Keep this tab open: your form “${current.value.title}” returns when you have logged in.`}
        />
      )}
    </main>
  );
}
