// Calls to the API, which `twinrail web` forwards to a director.

import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";

/** Longer than the directors' own deadline, whose error says more. */
const TIMEOUT_MS = 20_000;

export const headers = { "x-twinrail-session": "" };
export const transport = createGrpcWebTransport({ baseUrl: "/" });

export async function call<I extends DescMessage, O extends DescMessage>(
  method: DescMethodUnary<I, O>,
  request: MessageInitShape<I>,
): Promise<MessageShape<O>> {
  return (await transport.unary(method, undefined, TIMEOUT_MS, headers, request)).message;
}

export function describe(error: unknown): string {
  const { cause, rawMessage } = ConnectError.from(error);
  if (cause instanceof TypeError) return "cannot reach `twinrail web`: check that it is running";
  // The library's words for a response that ends early.
  return rawMessage === "missing trailer" ? "the connection to the directors was lost" : rawMessage;
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
