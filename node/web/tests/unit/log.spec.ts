import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "@playwright/test";
import { LogSource } from "@v1/application";
import { ProfileLogsSchema } from "@v1/profile";
import { append, EMPTY_LOG, type Log, MAX_LINES } from "../../src/log/lines";

function follow(...responses: MessageInitShape<typeof ProfileLogsSchema>[]): Log {
  return responses.map((response) => create(ProfileLogsSchema, response)).reduce(append, EMPTY_LOG);
}

test("a log keeps its text, and marks gaps and moves", () => {
  const log = follow(
    { server: "servers/s1", entries: [{ text: " max_restarts `1.50s` <b>" }] },
    { problem: "not deployed" },
    { server: "servers/s1", truncated: true, entries: [{ source: LogSource.TWINRAIL, text: "stopped" }] },
    { server: "servers/s2", cursor: "last" },
  );
  expect(log.lines.map(({ source, text }) => `${source}:${text}`)).toEqual([
    "service: max_restarts `1.50s` <b>",
    "note:Some lines are omitted here",
    "twinrail:stopped",
    "note:Log of server s2",
  ]);
  expect(log).toMatchObject({ cursor: "last", problem: "", truncated: false });
});

test("a log drops its oldest lines, and remembers that", () => {
  const { lines, truncated } = follow({ entries: Array(MAX_LINES).fill({}) }, { entries: [{ text: "new" }] }, {});
  expect([lines.length, lines.at(-1)?.text, truncated]).toEqual([MAX_LINES, "new", true]);
  expect(follow({ truncated: true, entries: [{}] }, {}).truncated).toBe(true);
});
