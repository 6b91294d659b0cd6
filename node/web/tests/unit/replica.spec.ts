import { create } from "@bufbuild/protobuf";
import { expect, test } from "@playwright/test";
import { ServerState } from "@v1/common";
import { EventSchema } from "@v1/event";
import { ServerSchema } from "@v1/server";
import { Replica } from "../../src/feed/replica";

test("a late list brings its status, but undoes neither a change nor a deletion", () => {
  const [replica, name] = [new Replica(() => undefined), "servers/s1"];
  const list = (revision: bigint, state: ServerState): void =>
    replica.applyPage({ items: [create(ServerSchema, { name, state })], revision, nextPageToken: "" });
  list(1n, ServerState.ONLINE);
  replica.applyEvent(
    create(EventSchema, { resource: name, revision: 3n, content: { case: "server", value: { name, spare: true } } }),
  );
  expect(replica.resources()).toMatchObject([{ spare: true, state: ServerState.ONLINE }]);
  list(2n, ServerState.OFFLINE);
  expect(replica.resources()).toMatchObject([{ spare: true, state: ServerState.OFFLINE }]);
  replica.applyEvent(create(EventSchema, { resource: name, revision: 4n }));
  list(3n, ServerState.ONLINE);
  expect(replica.resources()).toEqual([]);
});
