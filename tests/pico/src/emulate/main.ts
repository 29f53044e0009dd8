// `node main.js PROGRAM BOARDS SEED [SCRIPT]`: `cargo xtask firmware emulate` checks its options, then starts this.
import { emulate } from "./command.js";

const [program = "", boards, seed, script] = process.argv.slice(2);
process.exitCode = emulate({ program, script, boards: Number(boards), seed: Number(seed) }, console);
