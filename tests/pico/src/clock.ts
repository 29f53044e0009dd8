/** The clock of a chip, in nanoseconds since its boot, with alarms. */
export class Clock {
  nanos = 0;
  /** When the next alarm fires. */
  next = Infinity;
  /** The armed alarms, the earliest last. */
  private readonly armed: Alarm[] = [];

  createAlarm(fire: () => void): Alarm {
    return new Alarm(this, fire);
  }

  /** Advances the time. While an alarm fires, the clock shows the time of that alarm. */
  advance(to: number): void {
    while (this.next <= to) {
      const alarm = this.armed.pop();
      this.nanos = this.next;
      this.next = this.armed.at(-1)?.time ?? Infinity;
      alarm?.fire();
    }
    this.nanos = to;
  }

  /** For alarms only. */
  insert(alarm: Alarm): void {
    let index = this.armed.length;
    while (index > 0 && (this.armed[index - 1]?.time ?? 0) <= alarm.time) index -= 1;
    this.armed.splice(index, 0, alarm);
    this.next = this.armed.at(-1)?.time ?? Infinity;
  }

  /** For alarms only. */
  remove(alarm: Alarm): void {
    const index = this.armed.indexOf(alarm);
    if (index < 0) return;
    this.armed.splice(index, 1);
    this.next = this.armed.at(-1)?.time ?? Infinity;
  }
}

/** A one-shot timer. */
export class Alarm {
  time = 0;

  constructor(
    private readonly clock: Clock,
    readonly fire: () => void,
  ) {}

  schedule(delay: number): void {
    this.clock.remove(this);
    this.time = this.clock.nanos + Math.max(0, delay);
    this.clock.insert(this);
  }

  cancel(): void {
    this.clock.remove(this);
  }
}
