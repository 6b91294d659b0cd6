// The snapshots in the details of a profile.

import type { Profile } from "@v1/profile";
import { VolumeService } from "@v1/volume";
import type { JSX } from "preact";
import { call } from "../api/client";
import { MAX_PAGE_SIZE } from "../api/resources";
import { Action } from "../changes/Action";
import { KINDS } from "../changes/kinds";
import {
  cloneSnapshot,
  deleteSnapshot,
  freeze,
  restoreSnapshot,
  SNAPSHOTS,
  snapshotId,
  takeSnapshot,
} from "../changes/storage";
import { time } from "../model/format";
import { Callout, Limited, Section } from "../ui/parts";
import { useLoad } from "../ui/useLoad";

export function Snapshots({ profile }: { profile: Profile }): JSX.Element {
  const request = { parent: profile.name, pageSize: MAX_PAGE_SIZE, staleOk: true };
  const { value, error } = useLoad(() => call(VolumeService.method.listSnapshots, request), [profile.etag]);
  const newestFirst = value?.snapshots.toSorted(
    (a, b) => Number(b.createTime?.seconds) - Number(a.createTime?.seconds),
  );
  const isManaged = Object.values(profile.mounts).every((mount) => mount.readOnly || mount.sizeBytes > 0);
  return (
    <Section title="Snapshots">
      <Callout tone="bad" text={error} />
      <Limited items={newestFirst ?? []} step={5}>
        {(snapshot) => (
          <article key={snapshot.name} class="card report" aria-label={`Snapshot ${snapshotId(snapshot)}`}>
            <b>{snapshotId(snapshot)}</b>
            <small>{time(snapshot.createTime)}</small>
            <div class="inline">
              <Action kind={KINDS.profiles} label="Restore" change={() => restoreSnapshot(snapshot)} />
              <Action kind={KINDS.profiles} label="Clone" change={() => cloneSnapshot(snapshot)} />
              <Action kind={SNAPSHOTS} label="Delete snapshot" change={() => deleteSnapshot(snapshot)} />
            </div>
          </article>
        )}
      </Limited>
      <div class="inline">
        {isManaged && <Action kind={SNAPSHOTS} label="Take snapshot" change={() => takeSnapshot(profile.name)} />}
        {!isManaged && profile.binding && (
          <Action kind={SNAPSHOTS} label="Freeze" change={() => freeze(profile.name)} />
        )}
      </div>
    </Section>
  );
}
