// The volumes that the SANs' drivers have created.

import { type ListVolumesResponse, type Volume, VolumeService, VolumeState } from "@v1/volume";
import type { JSX } from "preact";
import { call } from "../api/client";
import { MAX_PAGE_SIZE } from "../api/resources";
import { Action } from "../changes/Action";
import { followed } from "../changes/change";
import { KINDS } from "../changes/kinds";
import { attachVolume, deleteVolume } from "../changes/storage";
import { short, size, words } from "../model/format";
import type { Condition, Tone } from "../model/health";
import { openTasks } from "../model/store";
import { linkColumn, stateColumn } from "../ui/cells";
import { Callout, Message, PageHead, Problems } from "../ui/parts";
import { type Columns, SortedTable } from "../ui/Table";
import { useLoad } from "../ui/useLoad";

/** Each load runs the drivers. */
const REFRESH_MS = 15_000;

const TONES: Partial<Record<VolumeState, Tone>> = {
  [VolumeState.IN_USE]: "good",
  [VolumeState.UNUSED]: "idle",
  [VolumeState.UNKNOWN]: "warn",
  [VolumeState.MISSING]: "bad",
};

function condition({ state, problem }: Volume): Condition {
  return [problem ? "bad" : (TONES[state] ?? "busy"), words(VolumeState[state])];
}

const COLUMNS: Columns<Volume> = {
  Name: {
    show: (volume) => (
      <>
        {short(volume.name)}
        <small class="description">
          <Message text={volume.problem?.text ?? ""} />
        </small>
      </>
    ),
    order: (volume) => volume.name,
  },
  State: stateColumn(condition),
  Size: { show: (volume) => size(volume.sizeBytes), order: (volume) => Number(volume.sizeBytes) },
  SAN: linkColumn((volume) => volume.san),
  Profile: linkColumn((volume) => volume.profile),
  Mount: (volume) => volume.mount,
  Snapshot: (volume) => volume.snapshot,
  Actions: {
    show: (volume) =>
      !volume.profile &&
      volume.state !== VolumeState.DELETING && (
        <div class="inline">
          <Action kind={KINDS.profiles} label="Attach" change={() => attachVolume(volume)} />
          <Action kind={KINDS.sans} label="Delete" change={() => deleteVolume(volume)} />
        </div>
      ),
  },
};

async function load(): Promise<ListVolumesResponse> {
  const request = { pageSize: MAX_PAGE_SIZE, staleOk: true, askArrays: true };
  const all = await call(VolumeService.method.listVolumes, request);
  for (let pageToken = all.nextPageToken; pageToken; ) {
    const page = await call(VolumeService.method.listVolumes, { ...request, pageToken });
    all.volumes.push(...page.volumes);
    pageToken = page.nextPageToken;
  }
  return all;
}

export function VolumesPage(): JSX.Element {
  const { value, error } = useLoad(load, [openTasks.value.length, followed.value], REFRESH_MS);
  const empty = "There are no volumes. Give a SAN a driver, and a mount a size.";
  return (
    <>
      <PageHead title="Volumes" about="The disks and snapshots that the SANs' drivers have created." />
      <Callout tone="bad" text={error} />
      <Problems of={value?.problems ?? []} />
      {value && <SortedTable rows={value.volumes} columns={COLUMNS} empty={empty} />}
    </>
  );
}
