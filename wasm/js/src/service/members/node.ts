import { Engine } from "../engine.js";
import { ServiceError, reason } from "../error.js";
import { EventLoop } from "../event-loop.js";
import { storeError } from "../failures.js";
import type { Encoded, MachineState } from "../machine.js";
import type { Status } from "../status.js";
import { type Seat, type View, votersOf } from "../view.js";
import { type Belonging, type Person, memberOf } from "./cluster-identity.js";
import type { Fence } from "./fence.js";
import { Leading } from "./membership-manager.js";
import type { Letter, Link } from "./link.js";
import type { Joining } from "./options.js";
import { type MemberStatus, report } from "./status.js";
import { Seeking, type Situation } from "./discovery.js";
import type { Shelf } from "./member-store.js";

/** The parts that all nodes of a member share. */
export interface Home {
  readonly options: Joining;
  /** The version of the program, or 0 if it has no `needsVersion`. */
  readonly version: number;
  readonly shelf: Shelf;
  readonly link: Link;
  readonly fence: Fence;
  /** Is called after each run of the node. */
  ran(): void;
  /** Is called when a cluster takes this member as a new node. */
  welcomed(id: number, belonging: Belonging): void;
}

/** A node that is busy with commands looks at its members only this often. */
const STEP_MS = 90;

/** A node under one number, in one cluster. */
export class Node<State, Command> {
  readonly #home: Home;
  readonly #engine: Engine;
  /** The index that must be committed before a founder has its cluster. */
  readonly #foundedAt: number;
  #view: View;
  #leading: Leading | undefined;
  #planMs = 0;
  #last: { readonly atMs: number; readonly own: Status; readonly status: MemberStatus } | undefined;
  readonly machine: MachineState<State, Command>;
  readonly loop: EventLoop<State, Command>;
  readonly seeking: Seeking;

  private constructor(home: Home, engine: Engine, machine: MachineState<State, Command>) {
    const { link, shelf, fence, options } = home;
    this.#home = home;
    this.#engine = engine;
    this.#view = engine.view();
    this.#foundedAt = this.#view.last.index;
    this.machine = machine;
    this.seeking = new Seeking(link, options);
    const transport = link.forNode({ id: this.#view.id, cluster: shelf.belonging.cluster });
    const owner = { mayRun: () => fence.isOpen(), complain: () => {} };
    this.loop = new EventLoop(engine, machine, shelf.forNode, transport, () => this.#ran(), owner);
  }

  /** Makes a node from the store, which does not run yet. It has the number `id` if the store is empty. */
  static async make<State, Command>(
    home: Home,
    machine: MachineState<State, Command>,
    id: number,
  ): Promise<Node<State, Command>> {
    const { shelf, version } = home;
    const engine = await Engine.start(id, [], shelf.rows, version, shelf.belonging.isFounding);
    try {
      // The others will know this node by its number.
      const number = engine.unsaved();
      if (number.size > 0) await shelf.forNode.write(number);
    } catch (error) {
      engine.free();
      throw error;
    }
    return new Node(home, engine, machine);
  }

  get view(): View {
    return this.#view;
  }

  /** This node, if its log names it as a member. */
  get seat(): Seat | undefined {
    return this.#view.seats.find(({ id }) => id === this.#view.id);
  }

  get hasLeader(): boolean {
    return this.loop.status.leader !== undefined;
  }

  get isOnlyVoter(): boolean {
    return votersOf(this.#view).join() === String(this.#view.id);
  }

  /** It stays the same object while nothing changes. */
  get status(): MemberStatus {
    return this.#last?.status ?? this.#report();
  }

  #report(): MemberStatus {
    const { status } = this.loop;
    const problem = this.#leading?.problem;
    const problems = problem === undefined ? status.problems : [...status.problems, problem];
    return report({ ...status, problems }, this.#situation(), this.#home.link, this.seeking);
  }

  request(command: Encoded): Promise<State> {
    return this.loop.request(command);
  }

  #situation(): Situation {
    const {
      shelf: { belonging },
      options: { label },
    } = this.#home;
    return { view: this.#view, leader: this.loop.status.leader, belonging, label };
  }

  #ran(): void {
    const { link } = this.#home;
    const [atMs, own] = [performance.now(), this.loop.status];
    const isDue = link.hasNews || own !== this.#last?.own || atMs - this.#last.atMs >= STEP_MS;
    try {
      if (own.error === undefined) link.flush();
      if (isDue && own.role !== "stopped") this.#step();
    } catch (error) {
      // The transport has thrown.
      void this.loop.end(new ServiceError("stopped", reason(error), error));
    }
    if (isDue) {
      const [before, status] = [this.status, this.#report()];
      this.#last = { atMs, own, status: JSON.stringify(status) === JSON.stringify(before) ? before : status };
    }
    this.#home.ran();
  }

  #step(): void {
    const { link, shelf, options } = this.#home;
    const { role, term } = this.loop.status;
    this.#view = this.#engine.view();
    // To found the cluster a second time after a crash does no harm, as long as nobody has joined.
    if (shelf.belonging.isFounding && this.#view.committed >= this.#foundedAt) this.#keep({ isFounding: false });
    if (role !== "leader" || shelf.belonging.isFounding) {
      this.#leading = undefined;
      link.away = new Set();
    } else if (this.#leading?.term !== term) {
      this.#leading = new Leading(link, options, shelf.belonging, term);
    }
    this.seeking.step(this.#situation());
    for (const letter of link.takeLetters()) this.#take(letter);
    if (this.#leading === undefined || performance.now() < this.#planMs) return;
    this.#planMs = performance.now() + STEP_MS;
    const { voters, copies } = this.#leading.step(this.#view);
    this.#keepPeople(this.#leading.people);
    this.#engine.configure(voters, copies);
  }

  #take(letter: Letter): void {
    const { to, from, note } = letter;
    const situation = this.#situation();
    const isFromLeader = from.cluster === situation.belonging.cluster && from.id === situation.leader;
    if ("people" in note && isFromLeader && to === this.#view.id) this.#keepPeople(note.people);
    this.#leading?.take(letter, this.#view);
    if (this.seeking.take(letter, situation) && "people" in note)
      this.#home.welcomed(to, memberOf(from.cluster, note.people));
  }

  #keepPeople(people: readonly Person[]): void {
    if (JSON.stringify(people) !== JSON.stringify(this.#home.shelf.belonging.people)) this.#keep({ people });
  }

  #keep(change: Partial<Belonging>): void {
    const { shelf } = this.#home;
    shelf.keep({ ...shelf.belonging, ...change }).catch((error: unknown) => this.loop.end(storeError(error)));
  }
}
