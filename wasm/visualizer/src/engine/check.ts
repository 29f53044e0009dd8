import { check } from "../wasm/rules.js";
import type { Report } from "./findings.js";

/** Checks the JSON lines of a recording with the checker of `core/rules`, once its module is loaded. Can take seconds. */
export function checkRecording(lines: readonly string[]): Report {
  const report = check(lines.join("\n"));
  const rules = report.rules.map((rule) => {
    const { name, section, isChecked, violation, lines } = rule;
    rule.free();
    return { name, section, isChecked, violation, lines: [...lines] };
  });
  const remarks = report.remarks.map((remark) => remark.replace(/^event:(\d)/, "event $1"));
  report.free();
  return { rules, remarks };
}
