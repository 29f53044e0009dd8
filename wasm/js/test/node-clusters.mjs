// The clusters of `node-times.mjs`, for Node.js and browsers: three nodes in one thread, which store nothing and set no
// timers. They commit one command at a time.

const IDS = [1n, 2n, 3n];
const COMMAND_BYTES = 100;
const ROUNDS = 15;
const COMMITS_PER_ROUND = 10_000;

function check(isSo, fault) {
  if (!isSo) throw new Error(fault);
}

/** With `isEncoded`, each message is an envelope, and each command has a payload. */
export class RaftbareCluster {
  #nodes;
  #leader;
  #send = (message) => message;
  #receive = (message) => message;

  constructor({ Node, encodeEnvelope, decodeEnvelope }, isEncoded) {
    if (isEncoded) {
      const payload = new Uint8Array(COMMAND_BYTES);
      const payloadsOf = ({ entries = [] }) => {
        const payloads = [];
        for (const entry of entries) if (entry.type === "command") payloads.push(payload);
        return payloads;
      };
      this.#send = (message) => encodeEnvelope(message, payloadsOf(message));
      this.#receive = (bytes) => decodeEnvelope(bytes).message;
    }
    this.#nodes = new Map(IDS.map((id) => [id, Node.start(id)]));
    this.#leader = this.#nodes.get(IDS[0]);
    this.#leader.createCluster(IDS);
    this.#settle();
  }

  commit(count) {
    for (let left = count; left > 0; left -= 1) {
      const { index } = this.#leader.proposeCommand();
      check(this.#settle() === index, "a command is not committed");
    }
  }

  /** Delivers messages until none is left, and returns the leader's commit index. */
  #settle() {
    const queue = [];
    let commitIndex = this.#finishTurn(this.#leader, queue);
    for (const { to, packet } of queue) {
      const node = this.#nodes.get(to);
      node.handleMessage(this.#receive(packet));
      const committed = this.#finishTurn(node, queue);
      if (node === this.#leader) commitIndex = committed;
    }
    return commitIndex;
  }

  /** Does what a loop does after each input: sends the messages, and reads the commit index. */
  #finishTurn(node, queue) {
    for (const action of node.drainActions()) {
      if (action.type !== "sendMessage" && action.type !== "broadcastMessage") continue;
      const packet = this.#send(action.message);
      const receivers = action.type === "sendMessage" ? [action.to] : node.peers;
      for (const to of receivers) queue.push({ to, packet });
    }
    return node.commitIndex;
  }
}

/** The cheapest log that liferaft can use while nothing fails: a ring of the last entries. */
class RingLog {
  #entries = [];
  #last = { index: 0, term: 0 };
  committedIndex = 0;

  constructor(node) {
    this.node = node;
  }

  #at(index) {
    return this.#entries[index % 16];
  }

  saveCommand(command, term, index = this.#last.index + 1) {
    this.#last = { term, index, committed: false, responses: [{ address: this.node.address, ack: true }], command };
    this.#entries[index % 16] = this.#last;
    return this.#last;
  }

  getLastInfo() {
    return { index: this.#last.index, term: this.#last.term, committedIndex: this.committedIndex };
  }

  getEntryInfoBefore({ index, term }) {
    return { index: index - 1, term, committedIndex: this.committedIndex };
  }

  commandAck(index, address) {
    this.#at(index).responses.push({ address, ack: true });
    return this.#at(index);
  }

  getUncommittedEntriesUpToIndex(last) {
    const entries = [];
    for (let index = this.committedIndex + 1; index <= last; index += 1) entries.push(this.#at(index));
    return entries;
  }

  commit(index) {
    this.#at(index).committed = true;
    this.committedIndex = index;
  }
}

/** With `isEncoded`, each message is JSON, and each command is a text. A broadcast is encoded once. */
export class LiferaftCluster {
  #leader;
  #command;
  #elected;

  constructor(Liferaft, isEncoded) {
    const nodes = new Map();
    let [lastPacket, lastText] = [];
    const transfer = (packet) => {
      if (!isEncoded) return packet;
      if (packet !== lastPacket) [lastPacket, lastText] = [packet, JSON.stringify(packet)];
      return JSON.parse(lastText);
    };
    class Raft extends Liferaft {
      heartbeat() {
        return this;
      }

      write(packet, onReply) {
        nodes.get(this.address).emit("data", transfer(packet), (reply) => onReply(undefined, reply && transfer(reply)));
      }
    }
    for (const id of IDS) nodes.set(`${id}`, new Raft(`${id}`, { Log: RingLog }));
    for (const node of nodes.values()) for (const id of nodes.keys()) node.join(id);
    this.#leader = nodes.get(`${IDS[0]}`);
    this.#command = isEncoded ? "x".repeat(COMMAND_BYTES) : 0;
    this.#elected = new Promise((resolve) => this.#leader.once("leader", () => setTimeout(resolve, 10)));
    this.#leader.promote();
  }

  async commit(count) {
    await this.#elected;
    const expected = this.#leader.log.committedIndex + count;
    let onCommit;
    this.#leader.removeAllListeners("commit").on("commit", () => onCommit());
    for (let left = count; left > 0; left -= 1) {
      await new Promise((resolve) => {
        onCommit = resolve;
        this.#leader.command(this.#command);
      });
    }
    check(this.#leader.log.committedIndex === expected, "a command is not committed");
  }
}

/**
 * Returns a line for each contender and kind of message. The contenders take turns, so that the machine's load affects
 * them alike. Each is a name and a function that makes a cluster, and the first is the reference for the ratios.
 */
export async function compare(contenders, nowMicroseconds) {
  const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
  const lines = [];
  for (const kind of ["objects", "encoded"]) {
    const runs = contenders.map(([name, start]) => ({ name, cluster: start(kind === "encoded"), times: [] }));
    for (let round = 0; round < ROUNDS; round += 1) {
      for (const { cluster, times } of runs) {
        const start = nowMicroseconds();
        await cluster.commit(COMMITS_PER_ROUND);
        times.push((nowMicroseconds() - start) / COMMITS_PER_ROUND);
      }
    }
    for (const { name, times } of runs) {
      const ratio = median(times.map((time, round) => runs[0].times[round] / time));
      lines.push(
        `${kind}, ${name}: ${median(times).toFixed(1)} µs per commit, ${ratio.toFixed(2)} times the first's rate`,
      );
    }
  }
  return lines;
}
