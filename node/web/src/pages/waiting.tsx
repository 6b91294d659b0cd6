// The diskless machines that wait for approval, below the list of servers.

import { ServerService, type WaitingMachine } from "@v1/server";
import type { JSX } from "preact";
import { call } from "../api/client";
import { Action } from "../changes/Action";
import { KINDS } from "../changes/kinds";
import { approve } from "../changes/operations";
import { timeColumn } from "../ui/cells";
import { type Columns, Table } from "../ui/Table";
import { useLoad } from "../ui/useLoad";

const COLUMNS: Columns<WaitingMachine> = {
  Key: { show: (machine) => <code>{machine.key}</code> },
  Address: (machine) => machine.address,
  MACs: (machine) => machine.macs.join(" "),
  Hardware: (machine) => machine.hardware,
  Since: timeColumn((machine) => machine.startTime),
  Action: { show: (machine) => <Action kind={KINDS.servers} label="Approve" change={() => approve(machine.key)} /> },
};

export function WaitingMachines(): JSX.Element | null {
  const { value, error } = useLoad(() => call(ServerService.method.listWaitingMachines, {}), []);
  if (error || !value?.machines.length) return null;
  return (
    <>
      <h2>Waiting for approval</h2>
      <Table rows={value.machines} columns={COLUMNS} id={(machine) => machine.key} />
    </>
  );
}
