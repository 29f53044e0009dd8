import { text } from "../../check.js";
import type { Offline } from "../base/transport.js";

/** Checks the address of a server, or a list of addresses. */
export function addresses(urls: unknown, name: string): string[] {
  return [urls].flat().map((url) => {
    const given = url instanceof URL ? String(url) : text(url, name);
    const parsed = parse(given);
    if (parsed !== undefined && /^(wss?|https?|ws\+unix):$/.test(parsed.protocol)) return String(parsed);
    const message = `Invalid URL "${given.split("?")[0]}": use an address such as ws://localhost:8080, or one with wss://`;
    throw Object.assign(new TypeError(message), { code: "ERR_INVALID_URL" });
  });
}

function parse(url: string): URL | undefined {
  try {
    return new URL(url);
  } catch {
    return undefined;
  }
}

/** Returns the reason if the browser says that this device has no network. */
export function noNetwork(): Offline | undefined {
  if (globalThis.navigator?.onLine !== false) return undefined;
  return { code: "no-network", message: "this device is offline: connect it to a network" };
}

/**
 * Explains why none of these servers is connected. Names only the hosts, because the rest of a URL can contain a
 * secret.
 */
export function offlineFrom(urls: readonly string[], wasConnected: boolean): Offline {
  const hosts = urls.map((url) => new URL(url).host).join(", ");
  return (
    noNetwork() ??
    (wasConnected
      ? {
          code: "lost",
          message: `the connection to ${hosts} is lost: it comes back when the network and a server work again`,
        }
      : {
          code: "unreachable",
          message: `no server answers at ${hosts}: check the address, and that the server runs and admits you`,
        })
  );
}
