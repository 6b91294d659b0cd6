// The panel with the details of the selected resource, and what can be done with it.

import { ApplicationState, OnServerLoss } from "@v1/application";
import { ServerState } from "@v1/common";
import { AdminState } from "@v1/director";
import type { Lan } from "@v1/lan";
import type { Profile } from "@v1/profile";
import type { San } from "@v1/san";
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Resource } from "../api/resources";
import { Action } from "../changes/Action";
import type { Change } from "../changes/change";
import { edit, kindOf, remove, rename } from "../changes/kinds";
import {
  cancelRelease,
  confirmOff,
  deployTemplate,
  drain,
  evacuate,
  loginLink,
  moveHome,
  place,
  refill,
  restart,
  resume,
  setMaintenance,
  setServerMaintenance,
  start,
  stop,
  undeploy,
} from "../changes/operations";
import { History } from "../charts/History";
import { mayReadLogs } from "../log/LogPage";
import { capital, short } from "../model/format";
import { uplinkCondition } from "../model/health";
import { usedBy } from "../model/references";
import { href, select } from "../model/route";
import { type Adapter, find, openTasks, origins, profilesOn, statusOf } from "../model/store";
import { POOL_COLUMNS, QOS_COLUMNS, USER_COLUMNS } from "../pages/columns";
import { ProblemsOf } from "../status/problems";
import { TaskCards } from "../status/tasks";
import { Icon } from "../ui/Icon";
import { Badge, Facts, Refs, Section } from "../ui/parts";
import type { Columns } from "../ui/Table";
import { cell } from "../ui/Table";
import { FailoverDetails } from "./FailoverDetails";
import { DirectorDetails, reserved, ServerDetails } from "./machines";
import { AdapterDetails, ProfileDetails, TemplateDetails } from "./profiles";
import { limitFacts, Rules } from "./restrictions";

type Operations = Record<string, (() => Change) | false | undefined>;

export function Details({ name }: { name: string }): JSX.Element {
  const [resource, kind] = [find(name), kindOf(name)];
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    const panel = heading.current?.closest("aside");
    heading.current?.focus();
    return () => {
      if (panel?.contains(document.activeElement)) opener?.focus();
    };
  }, []);
  const [body, operations = {}] = name.startsWith("failovers/")
    ? [<FailoverDetails key={name} name={name} />]
    : describe(resource);
  return (
    <aside class="panel details" aria-labelledby="details" onKeyDown={(it) => it.key === "Escape" && select("")}>
      <div class="pair">
        <h2 id="details" ref={heading} tabIndex={-1}>
          <small>{capital(kind?.noun ?? "failover")} </small>
          {short(name)}
        </h2>
        <a class="button quiet" href={href("")} aria-label="Close details">
          <Icon name="close" />
        </a>
      </div>
      {resource && "description" in resource && resource.description && <p>{resource.description}</p>}
      {resource && kind && (
        <div class="inline">
          {Object.entries(operations).map(
            ([label, change]) => change && <Action key={label} kind={kind} label={label} change={change} />,
          )}
          {resource.$typeName === "twinrail.v1.Profile" && mayReadLogs() && (
            <a class="button" href={`#/log/${name}`}>
              Log
            </a>
          )}
          <Action kind={kind} label="Edit" change={() => edit(kind, name)} />
          <Action kind={kind} label="Rename" change={() => rename(kind, name)} />
          {!operations.Undeploy && (
            <Action kind={kind} label="Delete" change={() => remove(kind, name)} look="danger" />
          )}
        </div>
      )}
      <ProblemsOf name={name} />
      <TaskCards tasks={openTasks.value.filter((task) => task.subject === name)} step={2} />
      {body}
    </aside>
  );
}

function describe(it?: Resource | Adapter): [JSX.Element, Operations?] {
  const view = (body: JSX.Element, operations?: Operations): [JSX.Element, Operations?] => [body, operations];
  switch (it?.$typeName) {
    case "twinrail.v1.Server":
      return view(<ServerDetails server={it} />, {
        Evacuate: profilesOn.value.has(it.name) && (() => evacuate(it.name)),
        Refill: (it.evacuated || origins.value.has(it.name)) && (() => refill(it.name)),
        [it.maintenance ? "End maintenance" : "Begin maintenance"]: () =>
          setServerMaintenance(it.name, !it.maintenance),
        "Confirm off": it.state === ServerState.OFFLINE && !it.confirmedOff && (() => confirmOff("server", it.name)),
      });
    case "twinrail.v1.Director":
      return view(<DirectorDetails director={it} />, {
        Drain: it.adminState !== AdminState.DRAINED && (() => drain(it.name)),
        Resume: it.adminState === AdminState.DRAINED && (() => resume(it.name)),
        "Confirm off":
          statusOf(it.name)?.alive === false && !it.confirmedOff && (() => confirmOff("director", it.name)),
      });
    case "twinrail.v1.Profile":
      return view(
        <>
          <ProfileDetails profile={it} />
          <UsedBy name={it.name} />
        </>,
        {
          [it.binding ? "Move" : "Deploy"]: () => place(it),
          Undeploy: it.binding && (() => undeploy(it.name)),
          "Keep on its server": (it.binding?.pending || it.binding?.liveMove) && (() => cancelRelease(it.name)),
          ...applicationOperations(it),
        },
      );
    case "twinrail.v1.Vnic":
    case "twinrail.v1.Vhba":
      return view(<AdapterDetails adapter={it} />, { "Move home": Boolean(it.home?.director) && (() => moveHome(it)) });
    case "twinrail.v1.Template":
      return view(<TemplateDetails template={it} />, { Deploy: () => deployTemplate(it.name) });
    case "twinrail.v1.Lan":
    case "twinrail.v1.San":
      return view(<NetworkDetails network={it} />);
    case "twinrail.v1.Pool":
      return view(<Plain resource={it} columns={POOL_COLUMNS} />);
    case "twinrail.v1.QosPolicy":
      return view(<Plain resource={it} columns={QOS_COLUMNS} />);
    case "twinrail.v1.AccessList":
      return view(
        <>
          <Rules list={it} />
          <UsedBy name={it.name} />
        </>,
      );
    case "twinrail.v1.User":
      // Only a UI that serves a team uses TLS, and accepts the links of other users.
      return view(<Plain resource={it} columns={USER_COLUMNS} />, {
        "Login link": location.protocol === "https:" && (() => loginLink(it.name)),
      });
    default:
      return view(<p class="muted">It does not exist. It may have been renamed or deleted.</p>);
  }
}

function applicationOperations(profile: Profile): Operations {
  const { name, service, stopped, maintenance, binding, application } = profile;
  const shouldRun = service !== "" && !stopped;
  const hasFailed = application?.state === ApplicationState.FAILED;
  const isMonitored = application !== undefined || service !== "" || profile.onServerLoss === OnServerLoss.SPARE;
  return {
    Start: (stopped || hasFailed) && (() => start(name)),
    Stop: shouldRun && (() => stop(name)),
    Restart: shouldRun && binding && (() => restart(name)),
    "Begin maintenance": isMonitored && !maintenance && (() => setMaintenance(name, true)),
    "End maintenance": maintenance && (() => setMaintenance(name, false)),
  };
}

function UsedBy({ name }: { name: string }): JSX.Element | null {
  const users = usedBy.value.get(name);
  return users ? (
    <Section title="Used by">
      {[...Map.groupBy(users, (user) => kindOf(user)?.noun ?? "")].map(([noun, names]) => (
        <Refs key={noun} label={capital(noun)} to={names} />
      ))}
    </Section>
  ) : null;
}

function Plain<T extends Resource>({ resource, columns }: { resource: T; columns: Columns<T> }): JSX.Element {
  const facts = Object.entries(columns).map(([label, column]) => [label, cell(column, resource)]);
  return (
    <>
      <Facts of={Object.fromEntries(facts)} />
      <UsedBy name={resource.name} />
    </>
  );
}

function NetworkDetails({ network }: { network: Lan | San }): JSX.Element {
  return (
    <>
      {"fence" in network && (
        <Facts
          of={{
            Driver: network.driver,
            "CHAP user": network.chap?.user ?? "none",
            Disks: Object.keys(network.disks).join(", "),
          }}
        />
      )}
      <Facts of={limitFacts(network)} />
      <History resource={network.name} />
      {network.uplinks.map(({ director, port }) => (
        <Section key={director} title={`Uplink of ${short(director)}`}>
          <Facts
            of={{
              State: <Badge is={uplinkCondition(director, network.name)} />,
              ["fence" in network ? "Target" : "Device"]: port,
              Guaranteed: "bandwidth" in network && reserved(network.bandwidth[director]),
            }}
          />
        </Section>
      ))}
      <UsedBy name={network.name} />
    </>
  );
}
