import { describe, object, text } from "../../check.js";
import { ServiceError, reason } from "../base/error.js";
import { BROADCAST, type Transport } from "../base/transport.js";
import { Mesh } from "./web-rtc-mesh.js";
import { decodeInvitation, encodeInvitation } from "./web-rtc-signaling.js";
import { warnOfUnknown } from "../../warn.js";

export interface WebRtcOptions {
  /**
   * STUN and TURN servers, as for `RTCPeerConnection`. Default: none, which is enough within one local network. Across the
   * internet, most browsers need a STUN server, and some a TURN server.
   */
  readonly iceServers?: readonly { urls: string | string[]; username?: string; credential?: string }[];
}

/**
 * A transport whose connections begin with an invitation and its answer. One browser calls `invite`, the other passes
 * the invitation to `accept`, and the first passes the answer to `accept`. Any connected browser can invite another.
 *
 * Both calls work only in the tab that runs the node, and reject with a {@link ServiceError}.
 */
export interface WebRtc extends Transport {
  /** Calls `signal` with an invitation for one other browser. It expires after 15 minutes. */
  invite(): Promise<void>;
  /**
   * Accepts a text from another browser. For an invitation, calls `signal` with the answer, which you must carry back
   * within about three minutes: the browser then gives up. For an answer, rejects unless a connection opens in 30 seconds.
   */
  accept(text: string): Promise<void>;
}

/**
 * Connects browsers with each other, without a server in between. `signal` carries only the messages that set up the
 * connections. One connection leads to all others.
 *
 * With a function, you carry the first two messages as texts: see {@link WebRtc}.
 *
 * ```ts
 * const transport = webRtc((text) => navigator.clipboard.writeText(text));
 * ```
 *
 * Both texts reveal the browser's network addresses. Browsers do not forward packets, so each pair needs a connection.
 * Connections end when the tab that runs the node closes, reloads or is silent for 10 seconds, and then need a new
 * invitation.
 */
export function webRtc(signal: (text: string) => unknown, options?: WebRtcOptions): WebRtc;
/**
 * Connects browsers that find each other through another transport. Their data does not pass through it.
 *
 * ```ts
 * const transport = webRtc(webSocket("wss://example.org/list"));
 * ```
 *
 * Established connections outlive the relay, and the relay restores connections that have ended.
 */
export function webRtc(signal: Transport, options?: WebRtcOptions): Transport;
export function webRtc(
  signal: Transport | ((text: string) => unknown),
  options: WebRtcOptions = {},
): Transport | WebRtc {
  if (typeof signal !== "function" && typeof (signal as Transport | undefined)?.listen !== "function") {
    throw new TypeError(
      `signal must be a function (text) => {} or a transport such as webSocket(url), got ${describe(signal)}`,
    );
  }
  const configuration = { iceServers: object(options, "the second argument").iceServers ?? [] } as RTCConfiguration;
  warnOfUnknown("webRtc", options, ["iceServers"]);
  let mesh: Mesh | undefined;
  const transport: Transport = {
    address: typeof signal === "function" ? undefined : signal.address,
    send: (to, packet) => mesh?.send(to, packet),
    listen(receive, report = () => {}) {
      if (mesh !== undefined) throw new Error("this transport is in use: call webRtc() for each node");
      checkBrowser(configuration);
      const own = new Mesh(configuration, typeof signal === "function" ? undefined : signal, receive, report);
      mesh = own;
      return () => {
        own.end();
        if (mesh === own) mesh = undefined;
      };
    },
  };
  if (typeof signal !== "function") return transport;
  const running = (): Mesh => {
    if (mesh !== undefined) return mesh;
    throw new ServiceError(
      "stopped",
      "no node runs in this tab: start the service first, and close the other tabs of this page",
    );
  };
  return {
    ...transport,
    async invite() {
      await signal(encodeInvitation(await running().offer(BROADCAST)));
    },
    async accept(given) {
      const answer = await accept(running(), text(given, "text"));
      if (answer !== undefined) await signal(answer);
    },
  };
}

/** Throws now what each later attempt would throw. */
function checkBrowser(configuration: RTCConfiguration): void {
  if (typeof RTCPeerConnection !== "function") {
    throw new ServiceError(
      "stopped",
      "there is no WebRTC here: allow it in the browser, or use webSocket() in workers and Node.js",
    );
  }
  try {
    new RTCPeerConnection(configuration).close();
  } catch (error) {
    throw new ServiceError("invalid", `WebRTC cannot start: ${reason(error)} Check iceServers`, error);
  }
}

/** Accepts a text that a user has copied. For an invitation, returns the answer. */
async function accept(mesh: Mesh, given: string): Promise<string | undefined> {
  const invalid = (message: string, cause?: unknown): ServiceError => new ServiceError("invalid", message, cause);
  const message = decodeInvitation(given);
  if (message === undefined || message.type === "hello")
    throw invalid("this text is not a valid invitation or answer: copy all of it");
  if (message.from === mesh.id) throw invalid("this text is from this browser: paste it into the other one");
  if (!mesh.expects(message))
    throw invalid("this text was used already, has expired, or is for another browser: begin with a new invitation");
  const answer = await mesh.accept(message).catch((error: unknown) => {
    throw invalid("this text is damaged: begin with a new invitation", error);
  });
  if (answer !== undefined) return encodeInvitation(answer);
  if (await mesh.opens(message)) return undefined;
  throw new ServiceError(
    "timed-out",
    "the other browser cannot be reached: begin with a new invitation, and paste its answer within three minutes",
  );
}
