// The page that follows a profile's log.

import { type ProfileLogs, ProfileService } from "@v1/profile";
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { call } from "../api/client";
import { KINDS } from "../changes/kinds";
import { short, time } from "../model/format";
import { profileCondition } from "../model/health";
import { selected } from "../model/route";
import { all, get, hasRole } from "../model/store";
import { BackToDetails, Badge, Callout, PageHead } from "../ui/parts";
import { useLoad } from "../ui/useLoad";
import { append, EMPTY_LOG, type Line, type Log, MAX_LINES } from "./lines";

const FOLLOW_MS = 1000;
/** A reader who has scrolled up further than this is not taken to new lines. */
const AT_END_PIXELS = 8;

export function mayReadLogs(): boolean {
  return hasRole(KINDS.profiles.roles);
}

export function LogPage(): JSX.Element {
  const name = selected.value;
  const profile = get("profiles", name);
  const [server, setServer] = useState("");
  const current = profile?.binding?.server;
  return (
    <>
      <PageHead title={`Log of ${short(name)}`} about="The service's recent output, with the steps of the agent.">
        <Badge is={profile && profileCondition(profile)} />
        <select aria-label="Server" value={server} onChange={(event) => setServer(event.currentTarget.value)}>
          <option value="">Current server ({short(current ?? "none")})</option>
          {all("servers").map(({ name: other }) => (
            <option key={other} value={other}>
              {short(other) + (other !== current && other === profile?.lastMove?.from ? " (previous)" : "")}
            </option>
          ))}
        </select>
        <BackToDetails />
      </PageHead>
      {mayReadLogs() ? (
        <Follower key={server} name={name} server={server} />
      ) : (
        <Callout tone="idle" text="Only server admins and cluster admins can read a log." />
      )}
    </>
  );
}

function Follower({ name, server }: { name: string; server: string }): JSX.Element {
  const held = useRef(EMPTY_LOG);
  const read = (from: string): Promise<ProfileLogs> =>
    call(ProfileService.method.getProfileLogs, { name, server: from, limit: MAX_LINES, cursor: held.current.cursor });
  async function poll(): Promise<Log> {
    const next = await read(server);
    // The profile has left, and the former server has the lines about its stop. That server may have been deleted.
    const former = held.current.server;
    const rest = former && former !== next.server && (await read(former).catch(() => undefined));
    held.current = append(rest ? append(held.current, rest) : held.current, next);
    return held.current;
  }
  const { value: log, error } = useLoad(poll, [], FOLLOW_MS);
  const problem = error ? `Cannot read the log: ${error}` : log?.problem;
  return (
    <>
      <Callout tone="warn" text={problem} />
      {log?.truncated && <small>Earlier lines are omitted.</small>}
      {log?.lines.length ? (
        <Lines lines={log.lines} />
      ) : (
        !problem && <p class="card empty">{log ? `The log on ${short(log.server)} is empty.` : "Loading…"}</p>
      )}
    </>
  );
}

function Lines({ lines }: { lines: Line[] }): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const position = useRef({ top: 0, follows: true });
  useLayoutEffect(() => {
    if (position.current.follows) frame.current?.scrollTo(0, frame.current.scrollHeight);
  });
  function onScroll(): void {
    const { scrollHeight, scrollTop, clientHeight } = frame.current as HTMLDivElement;
    const { top, follows } = position.current;
    const isAtEnd = scrollHeight - scrollTop - clientHeight < AT_END_PIXELS;
    position.current = { top: scrollTop, follows: isAtEnd || (follows && scrollTop >= top) };
  }
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the log.
    <div ref={frame} class="card log mono" role="log" aria-label="Log" tabIndex={0} onScroll={onScroll}>
      {lines.map((line) => (
        <div key={line.id} data-source={line.source}>
          {line.source !== "note" && <span class="muted">{`${time(line.time)} ${line.source.padEnd(8)}`}</span>}
          <samp>{line.text}</samp>
        </div>
      ))}
    </div>
  );
}
