// The details of servers and directors.

import { CarrierKind, type LinkBandwidth } from "@v1/common";
import type { Director } from "@v1/director";
import { Reason } from "@v1/reason";
import { type Server, ServerService } from "@v1/server";
import type { JSX } from "preact";
import { call } from "../api/client";
import { History } from "../charts/History";
import { ProfileCard } from "../fabric/ProfileCard";
import { capital, labels, mbps, rate, size, words } from "../model/format";
import { directorCondition, serverCondition, serverPath, spareRole, uplinkCondition } from "../model/health";
import { pathFigures } from "../model/paths";
import { all, profilesOn, statusOf, traffic } from "../model/store";
import { Badge, Facts, Home, Limited, Problems, Ref, Section } from "../ui/parts";
import { useLoad } from "../ui/useLoad";

export function reserved(link?: LinkBandwidth): string {
  if (!link?.speedMbps) return mbps(link?.guaranteedMbps ?? 0);
  return `${mbps(link.guaranteedMbps) || "0"} of ${mbps(link.reservableMbps)}`;
}

function common({ rails, bandwidth, version }: Server | Director): Record<string, string | undefined> {
  return {
    "Rail A": rails?.a,
    "Rail B": rails?.b,
    "Rail speed": mbps(bandwidth?.speedMbps ?? 0),
    Guaranteed: reserved(bandwidth),
    Version: version,
  };
}

function Paths({ server }: { server: Server }): JSX.Element {
  const { name } = server;
  const { value: measured } = useLoad(() => call(ServerService.method.getServer, { name, staleOk: true }), [name]);
  const figures = (director: string): string[] =>
    measured?.paths.filter((path) => path.director === director && path.quality?.roundTrip).map(pathFigures) ?? [];
  return (
    <Section title="Paths">
      {Array.from(
        Map.groupBy(server.paths, (path) => path.director),
        ([director, paths]) => (
          <div key={director}>
            <div class="pair">
              <Home director={director} />
              <span class="inline">
                {paths.map((path) => (
                  <Badge key={path.rail} is={serverPath(server, path)} />
                ))}
              </span>
            </div>
            <span class="muted">{figures(director).join("; ")}</span>
          </div>
        ),
      )}
    </Section>
  );
}

export function ServerDetails({ server }: { server: Server }): JSX.Element {
  const profiles = profilesOn.value.get(server.name) ?? [];
  const beside = all("directors").find((director) => director.server === server.name);
  const flow = traffic.value?.servers.find((it) => it.server === server.name);
  return (
    <>
      {/* The list of problems names the culprit of a bad path, and the paths below show the rest. */}
      <Problems
        tone={server.maintenance ? "idle" : "warn"}
        of={server.problemDetails.filter(({ reason }) => reason !== Reason.PATH_DEGRADED)}
      />
      {profiles.length > 0 && (
        <Section title="Profiles">
          <Limited items={profiles} step={8}>
            {(it) => <ProfileCard key={it.name} profile={it} />}
          </Limited>
        </Section>
      )}
      <Facts
        of={{
          State: <Badge is={serverCondition(server)} />,
          Maintenance: server.maintenance && "its problems are informational, and it is not chosen as a spare",
          Role: server.spare ? "Hot spare" : capital(spareRole(server)),
          "Same machine": beside && <Ref to={beside.name} />,
          Memory:
            server.memoryBytes > 0 && `${size(server.declaredMemoryBytes)} declared of ${size(server.memoryBytes)}`,
          Labels: labels(server.labels),
          Sends: flow && rate(flow.sentBitsPerSecond),
          Receives: flow && rate(flow.receivedBitsPerSecond),
          ...common(server),
          Applications: server.applications.join(", "),
        }}
      />
      <History resource={server.name} />
      <Paths server={server} />
    </>
  );
}

export function DirectorDetails({ director }: { director: Director }): JSX.Element {
  const status = statusOf(director.name);
  const ports =
    traffic.value?.ports
      .filter((it) => it.director === director.name)
      .sort((a, b) => a.device.localeCompare(b.device)) ?? [];
  return (
    <>
      <Problems of={[...director.problemDetails, ...(status?.networkProblems ?? [])]} />
      <Facts
        of={{
          State: <Badge is={directorCondition(director)} />,
          Raft: status?.alive && (status.leader ? "leader" : status.voter ? "voter" : "not voting"),
          Adapters: status?.adapters,
          Datapath: status?.carrier && words(CarrierKind[status.carrier.kind]),
          API: director.apiAddress,
          "Same machine": director.server && <Ref to={director.server} />,
          Labels: labels(director.labels),
          ...common(director),
        }}
      />
      <Section title="Uplinks">
        {[...(status?.uplinks ?? []), ...(status?.sanUplinks ?? [])].map(({ lan, san }) => (
          <div key={lan || san} class="pair">
            <Ref to={lan || san} />
            <Badge is={uplinkCondition(director.name, lan || san)} />
          </div>
        ))}
      </Section>
      <Section title="Ports: sent and received">
        {ports.map((it) => (
          <div key={it.device} class="pair">
            {it.device}
            <span class="rate">
              {rate(it.sentBitsPerSecond)} · {rate(it.receivedBitsPerSecond)}
            </span>
          </div>
        ))}
      </Section>
    </>
  );
}
