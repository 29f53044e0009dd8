// The leader decides once whether a command is rejected, in simulated time. New code changes no confirmed outcome, and
// unchanged code stops at no race.
import { Relay, copyOf, ids, rolling, scenario, until, wait } from "./deployments.mjs";
import assert from "node:assert/strict";
import { describe } from "node:test";
import { work } from "./simulated.mjs";
import { reject } from "./task-board.mjs";

/** `edit` throws a `TypeError` if its row is gone. */
function apply(state, { pad, add, edit, remove }) {
  if (pad) return { ...state, pad: "x".repeat(pad) };
  if (add) return { ...state, rows: { ...state.rows, [add]: { edits: 0 } } };
  if (edit) return { ...state, rows: { ...state.rows, [edit]: { edits: state.rows[edit].edits + 1 } } };
  const { [remove]: _, ...rows } = state.rows;
  return { ...state, rows };
}

const rows = { initial: { pad: "", rows: {} }, apply };
const withEdit = (edit) => ({ ...rows, apply: (state, command) => (command.edit ? edit : apply)(state, command) });
/** The new code reads a field that older commands lack. */
const typo = withEdit((state, command) => command.note.trim() && apply(state, command));
const strict = withEdit(() => reject("a note is required"));
const [ADD, EDIT, REMOVE] = [{ add: "a" }, { edit: "a" }, { remove: "a" }];
const CHANGED_APPLY = /has passed before, so `apply` has changed/;
const repeat = (count, call) => Promise.all(Array.from({ length: count }, call));

/** A cluster of one static node. */
function startOnly(site, machine, disk = site.disk(1)) {
  return site.start({ id: 1, firstNodes: [1], machine, store: disk.store(), transport: new Relay().transport(1) });
}

describe("version 2 throws at the edit of an old page, which is told so:", () => {
  async function deploy(site, next, commands) {
    const first = await site.server(rows, commands);
    const pages = [await site.page(rows), await site.page(rows, { label: "other" })];
    await first.stop();
    const server = await site.member("server", { ...next, version: 2 });
    for (const page of pages) await page.read();
    return [server, ...pages];
  }

  async function expectRejected(edit, ...members) {
    await assert.rejects(edit, { detail: "rejected", message: /rejected by other code.*reloading/ });
    for (const member of members) assert.deepEqual((await member.read()).rows.a, { edits: 0 });
  }

  scenario("right after the page has added the row", async (site) => {
    const [server, page] = await deploy(site, typo, [{ add: "z" }]);
    void page.write(ADD);
    await expectRejected(page.write(EDIT), server, page);
  });

  scenario("with a new `Rejection`", async (site) => {
    const [server, page] = await deploy(site, strict, [ADD]);
    await expectRejected(page.write(EDIT), server, page);
  });

  for (const [behind, pad] of [
    [300, 1],
    [10, 1_000_000],
  ]) {
    scenario(`${behind} commands behind, with ${pad} bytes`, async (site) => {
      const [server, page, other] = await deploy(site, typo, [ADD, { pad }]);
      site.relay.cut.add("page");
      const edit = page.write(EDIT);
      await repeat(behind, () => other.write({ add: "b" }));
      site.relay.cut.clear();
      await expectRejected(edit, server, page);
    });
  }
});

describe("after a kill, new code that throws at a confirmed edit stops, and the old code finds the edit:", () => {
  async function expectKept(disk, start, before, after) {
    await assert.rejects(
      start(after, disk).then((node) => node.read()),
      CHANGED_APPLY,
    );
    assert.deepEqual((await (await start(before, disk)).read()).rows.a, { edits: 1 });
  }

  const startServer = (site) => (machine, disk) => site.member("server", machine, { disk, relay: new Relay() });

  for (const [name, after, options] of [
    ["a typo", typo],
    ["a typo and `rejectOnError`", typo, { rejectOnError: true }],
    ["a new `Rejection`", strict],
  ]) {
    scenario(name, async (site) => {
      const server = await site.server({ ...rows, ...options }, [{ pad: 200_000 }, ADD]);
      await wait(400);
      await Promise.all([server.write({ add: "b" }), server.write(EDIT)]);
      await expectKept(copyOf(site.disk("server")), startServer(site), rows, { ...after, ...options });
    });
  }

  scenario("among the first writes of a new cluster", async (site) => {
    const server = await site.server(rows);
    await Promise.all([server.write(ADD), server.write(EDIT)]);
    await expectKept(copyOf(site.disk("server")), startServer(site), rows, typo);
  });

  scenario("with 3,000 commands in flight", async (site) => {
    const server = await startOnly(site, rows);
    for (const command of [{ pad: 2_000_000 }, ADD]) await server.write(command);
    await Promise.all([repeat(3_000, () => server.write({ add: "b" })), server.write(EDIT)]);
    await expectKept(copyOf(site.disk(1)), (machine, disk) => startOnly(site, machine, disk), rows, typo);
  });
});

scenario("after a kill, a looser rule does not apply a rejected write", async (site) => {
  const server = await site.server(strict, [{ pad: 200_000 }, ADD]);
  await assert.rejects(server.write(EDIT), /a note is required/);
  assert.deepEqual((await (await site.afterKill(rows)).read()).rows.a, { edits: 0 });
});

describe("a race stops no unchanged code", () => {
  async function race(first, second) {
    const outcomes = await Promise.allSettled([first.write(REMOVE), second.write(EDIT)]);
    assert.deepEqual([outcomes[0].status, outcomes[1].reason?.detail], ["fulfilled", "rejected"]);
  }

  scenario("if the power of all servers fails", async (site) => {
    const three = await site.three(rows, [ADD]);
    const [leader, follower] = [three.leader, three.followers[0]];
    await wait(1_000);
    site.relay.delayOf = (_, to) => (to === leader ? 1 : 50);
    void Promise.allSettled([three.at(leader).write(REMOVE), three.at(follower).write(EDIT)]);
    await wait(30);
    site.relay.cut.add(leader);
    await wait(100);
    const [relay, disks] = [new Relay(), ids.map((id) => copyOf(site.disk(id)))];
    const nodes = await Promise.all(ids.map((id) => site.node(id, rows, { disk: disks[id - 1], relay })));
    await wait(10_000);
    for (const node of nodes) assert.deepEqual((await node.read()).rows, {});
  });

  for (let delayMs = 0; delayMs < 8; delayMs += 1) {
    scenario(`if the only voter is killed after ${delayMs} ms`, async (site) => {
      const [server, page] = [await site.server(rows, [ADD]), await site.page(rows)];
      await wait(1_000);
      void Promise.allSettled([server.write(REMOVE), page.write(EDIT)]);
      await wait(delayMs);
      const next = await site.afterKill(rows);
      assert.ok("b" in (await next.write({ add: "b" })).rows);
    });
  }

  scenario("if the store has no room for a record", async (site) => {
    const disk = Object.assign(site.disk("server"), { capacity: 50_000 });
    const [server, page] = [await site.server(rows, [ADD, { pad: 100_000 }]), await site.page(rows)];
    await race(server, page);
    await server.stop();
    assert.ok(disk.refusals > 0);
    assert.deepEqual((await (await site.member("server", rows)).read()).rows, {});
  });

  scenario("if a restored backup lacks the write of a client", async (site) => {
    const [server, page] = [await site.server(rows, [{ add: "z" }]), await site.page(rows)];
    await wait(1_000);
    const disk = copyOf(site.disk("server"));
    await server.writeForClient(ADD, { session: 7, number: 1, openFrom: 1 });
    await page.read();
    await server.stop();
    page.write(EDIT).catch(() => {});
    const restored = await site.member("server", rows, { disk });
    await wait(6_000);
    if (page.status.isLastCopy) await page.join();
    await wait(3_000);
    assert.deepEqual(Object.keys((await restored.read()).rows), ["z"]);
  });

  scenario("if `apply` then overflows the stack", async (site) => {
    const depth = (parents, id) => (parents[id] === undefined ? 0 : 1 + depth(parents, parents[id]));
    const link = (parents, [id, parent]) => depth({ ...parents, [id]: parent }, id) && { ...parents, [id]: parent };
    const machine = { initial: {}, apply: link };
    const [server, page] = [await site.server(machine), await site.page(machine)];
    const [, cycle] = await Promise.allSettled([server.write(["a", "b"]), page.write(["b", "a"])]);
    assert.match(cycle.reason.message, /call stack/);
    assert.deepEqual([await server.read(), await page.read()], [{ a: "b" }, { a: "b" }]);
  });

  scenario("and stores no state", async (site) => {
    const [server, page] = [await site.server(rows, [{ pad: 2_000_000 }]), await site.page(rows)];
    await wait(1_000);
    const before = site.disk("server").writtenBytes;
    for (let count = 0; count < 10; count += 1) {
      await page.write(ADD);
      await race(server, page);
    }
    assert.ok(site.disk("server").writtenBytes - before < 1_000_000);
  });
});

describe("the leader judges a pending write on the right state", () => {
  for (const kind of ["standalone", "server"]) {
    for (let delayMs = 0; delayMs < 6; delayMs += 1) {
      scenario(`at the start of a ${kind} that was killed after ${delayMs} ms`, async (site) => {
        const first = await site[kind](rows);
        await first.write(ADD);
        first.write(EDIT).catch(() => {});
        await wait(delayMs);
        const disk = copyOf(site.disk(kind));
        const next = await (kind === "server" ? site.afterKill(rows) : site.standalone(rows, { disk }));
        await wait(1_000);
        assert.deepEqual([next.pending, next.status.error], [[], undefined]);
      });
    }
  }

  scenario("after `recover`", async (site) => {
    const server = await site.server(rows, [ADD]);
    await repeat(1_100, () => server.write(EDIT));
    const page = await site.page(rows);
    site.relay.cut.add("page");
    const edits = repeat(2, () => page.write(EDIT));
    await wait(5_000);
    await page.recover();
    assert.deepEqual(
      (await edits).map((state) => state.rows.a.edits),
      [1_101, 1_102],
    );
  });

  scenario("beside an outdated voter", async (site) => {
    const [first, second] = [1, 2].map((version) => ({ ...rows, ...rolling, version }));
    const three = await site.three(first, [ADD]);
    await three.roll(second);
    await until(() => ids.every((id) => three.at(id).status.version === 2));
    for (let round = 0; round < 6; round += 1) {
      await three.restart(1, first);
      await three.at(2).stop();
      const edit = Promise.allSettled([three.at(3).write(EDIT)]);
      await wait(1_500);
      await three.restart(2, second);
      assert.notEqual((await edit)[0].reason?.detail, "rejected");
    }
    assert.deepEqual(await three.at(2).read(), await three.at(3).read());
  });
});

scenario("a standalone service stops at no concurrent write whose `apply` rejects by the clock", async (site) => {
  const endMs = Date.now() + 1_000;
  const apply = (bids, bid) => {
    work(10);
    return Date.now() > endMs ? reject("too late") : [...bids, bid];
  };
  const service = await site.standalone({ initial: [], apply });
  await wait(700);
  const outcomes = await Promise.allSettled(Array.from({ length: 20 }, (_, bid) => service.write(bid)));
  const accepted = outcomes.flatMap(({ status }, bid) => (status === "fulfilled" ? [bid] : []));
  assert.ok(accepted.length > 0 && accepted.length < 20, `${accepted}`);
  assert.deepEqual(await service.read(), accepted);
});

scenario("the only voter reports no difference when it continues from its record past an exception", async (site) => {
  await (await site.server(rows, [ADD, EDIT])).stop();
  const server = await site.member("server", strict);
  assert.deepEqual([(await server.read()).rows.a, server.status.problems], [{ edits: 1 }, []]);
});

scenario("the longest command has room for its verdict", async (site) => {
  const three = await site.three({ initial: 0, apply: (sum, text) => sum + text.length }, []);
  for (const id of [three.leader, three.followers[0]]) {
    // The frame is `\n[1,""]`.
    await three.at(id).write("x".repeat(2 ** 20 - 7));
    await assert.rejects(three.at(id).write("x".repeat(2 ** 20 - 6)), /1,048,576/);
  }
});

scenario("`apply` can read its service while the leader runs it", async (site) => {
  let members = [];
  const apply = (sum, number) => members.every(({ status, pending }) => status && pending) && sum + number;
  members = [await site.server({ initial: 0, apply }), await site.page({ initial: 0, apply })];
  for (const member of members) await member.write(1);
  assert.equal(await members[0].read(), 2);
});

scenario("3,000 concurrent writes do not keep the leader from sending", async (site) => {
  let [leader, runs, longest] = [0, 0, 0];
  const count = (id) => (sum) => {
    if (id === leader) longest = Math.max(longest, ++runs);
    return sum + 1;
  };
  const nodes = await Promise.all(ids.map((id) => site.node(id, { initial: 0, apply: count(id) })));
  await Promise.all(nodes.map((node) => node.read()));
  leader = nodes[0].status.leader;
  site.relay.delayOf = (_, to) => {
    if (to !== leader) runs = 0;
    return 1;
  };
  await repeat(3_000, () => nodes[leader % 3].write(0));
  assert.ok(longest > 0 && longest <= 600, `${longest} runs of \`apply\` without a packet`);
});

scenario(
  "a page that throws at an accepted command, and goes offline, takes the leader's state later",
  async (site) => {
    const short = { initial: [], apply: (all, text) => (text.length > 3 ? reject("too long") : [...all, text]) };
    const [first, page] = [await site.server(short, ["a"]), await site.page(short)];
    await first.stop();
    const server = await site.member("server", { ...short, apply: (all, text) => [...all, text] });
    await page.read();
    const unsubscribe = page.subscribe((all) => all.length > 1 && site.relay.cut.add("page"));
    await Promise.all([server.write("longer"), server.write("b")]);
    await wait(30_000);
    assert.deepEqual(page.state, ["a", "b"]);
    unsubscribe();
    site.relay.cut.clear();
    await wait(3_000);
    assert.deepEqual(await page.read(), ["a", "longer", "b"]);
  },
);

describe("a command that throws in the dry run", () => {
  const faulty = {
    ...rows,
    version: 2,
    apply: (state, command) => (command.tag ? state.tags.concat() : apply(state, command)),
  };

  scenario("is refused at once by an offline page", async (site) => {
    const [, page] = [await site.server(rows), await site.page(rows)];
    site.relay.cut.add("page");
    await wait(5_000);
    await assert.rejects(page.write(EDIT), /was not sent/);
  });

  scenario("lets a standalone service return from a faulty version", async (site) => {
    const first = await site.standalone(rows);
    await first.write(ADD);
    await first.stop();
    const second = await site.standalone(faulty);
    await assert.rejects(second.write({ tag: "b" }), /was not sent/);
    await second.stop();
    assert.ok("a" in (await site.standalone(rows)).state.rows);
  });

  scenario("lets a cluster return from a faulty version", async (site) => {
    await (await site.server(rows, [ADD])).stop();
    const [server, page] = [await site.member("server", faulty), await site.page(faulty)];
    await assert.rejects(page.write({ tag: "b" }), /was not sent/);
    await server.stop();
    assert.ok("a" in (await site.member("server", rows)).state.rows);
  });

  scenario("is sent with `rejectOnError`, so that a lease can expire", async (site) => {
    const lease = ({ endMs }, holder, { timeMs }) =>
      timeMs < endMs ? assert.fail("locked") : { holder, endMs: timeMs + 1_000 };
    const service = await site.standalone({ initial: { endMs: 0 }, apply: lease, rejectOnError: true });
    await service.write("Ann");
    await assert.rejects(service.write("Bob"), { detail: "rejected" });
    await wait(2_000);
    assert.equal((await service.write("Bob")).holder, "Bob");
  });
});

for (const rejectOnError of [false, true, 1]) {
  scenario(`chance is refused with \`rejectOnError: ${rejectOnError}\``, async (site) => {
    const server = await site.server({ initial: [], rejectOnError, apply: (all) => [...all, Math.random()] });
    await assert.rejects(server.write(0), /differs between two runs/);
  });
}
