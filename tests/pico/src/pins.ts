import { GPIOPinState, type RP2040 } from "rp2040js";

export const PIN_COUNT = 30;
/** The first of the four pins of the ADC. */
export const FIRST_ANALOG = 26;
/** Volts of a high pin, and of the ADC's full scale. */
export const SUPPLY = 3.3;
const ADC_STEPS = 4096;

// The channel of the chip's temperature sensor, and its volts at 27 °C.
const TEMPERATURE_SENSOR = 4;
const VOLTS_AT_27_C = 0.706;

/** The pins of a board. Voltages from outside stay while the chip restarts. */
export class Pins {
  private readonly driven = new Map<number, number | undefined>();
  private readonly highInputs = new Set<number>();
  private readonly highOutputs = new Set<number>();
  private chip: RP2040 | undefined;

  constructor(private readonly onOutput: (pin: number, isHigh: boolean) => void) {}

  connect(chip: RP2040): void {
    this.chip = chip;
    this.highInputs.clear();
    chip.adc.channelValues[TEMPERATURE_SENSOR] = sample(VOLTS_AT_27_C);
    chip.gpio.forEach((gpio, pin) => {
      gpio.addListener(() => this.update(pin));
      this.update(pin);
    });
  }

  disconnect(): void {
    this.chip = undefined;
    for (const pin of this.highOutputs) this.onOutput(pin, false);
    this.highOutputs.clear();
  }

  /** Applies a voltage to a pin. Without one, the pin is open and follows its pull resistor. */
  drive(pin: number, volts: number | undefined): void {
    this.driven.set(pin, volts);
    this.update(pin);
  }

  /** Whether the firmware drives a pin high. */
  isHigh(pin: number): boolean {
    return this.highOutputs.has(pin);
  }

  private update(pin: number): void {
    const { chip } = this;
    const gpio = chip?.gpio[pin];
    if (chip === undefined || gpio === undefined) return;
    const isHigh = gpio.value === GPIOPinState.High;
    const own = isHigh || gpio.value === GPIOPinState.InputPullUp ? SUPPLY : 0;
    const volts = gpio.outputEnable ? own : (this.driven.get(pin) ?? own);
    if (pin >= FIRST_ANALOG) chip.adc.channelValues[pin - FIRST_ANALOG] = sample(volts);
    // rp2040js takes each call for an edge.
    if (setMembership(this.highInputs, pin, volts > SUPPLY / 2)) gpio.setInputValue(this.highInputs.has(pin));
    if (setMembership(this.highOutputs, pin, isHigh)) this.onOutput(pin, isHigh);
  }
}

/** Adds or removes a pin; returns whether the set has changed. */
function setMembership(pins: Set<number>, pin: number, isMember: boolean): boolean {
  if (pins.has(pin) === isMember) return false;
  if (isMember) pins.add(pin);
  else pins.delete(pin);
  return true;
}

function sample(volts: number): number {
  return Math.min(ADC_STEPS - 1, Math.round((volts / SUPPLY) * ADC_STEPS));
}
