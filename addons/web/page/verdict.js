// Collects what is wrong or unknown: the daemon's findings, and every row of every listing that is in trouble.

import { byName, plural, someOf } from "./format.js";
import { kListings } from "./listings.js";
import { kLevels } from "./table.js";

const kSubjectsMax = 5;

/**
 * Notices count too, as in `hearsay check`. The text may quote the name of a file or topic, backticks included.
 * @type {(finding: Finding) => Problem}
 */
export const problemOf = ({ severity, text, commands }) =>
  ({ level: severity === "error" ? "error" : "warning", text, isLiteral: true, commands });

/**
 * The worst first.
 * @type {(state: State) => Problem[]}
 */
export function problemsIn(state) {
  const problems = state.findings.map(problemOf);
  for (const { id, view, title, rows, status } of kListings) {
    /** @type {Map<string, {level: Trouble, subjects: Set<string>}>} */
    const lines = new Map();
    for (const found of status ? rows(state).map((row) => status(row, state)) : []) {
      if (!("problem" in found)) continue;
      const told = state.findings.flatMap((finding, index) => (found.isSaidBy?.(finding) ? [problems[index]] : []));
      for (const problem of told) Object.assign(problem, { level: found.level, view });
      if (told.length > 0) continue;
      const line = lines.get(found.problem) ?? { level: found.level, subjects: new Set() };
      lines.set(found.problem, line);
      line.subjects.add(found.subject);
    }
    for (const [problem, { level, subjects }] of lines) {
      const text = `${problem}: ${someOf([...subjects].sort(byName), kSubjectsMax)}`;
      problems.push({ level, text, view, isLiteral: true, commands: [] });
    }
    if (id in state.unknown)
      problems.push({ level: "unknown", text: `${title}: ${state.unknown[id]}`, view, commands: [] });
  }
  return problems.sort((a, b) => kLevels.indexOf(a.level) - kLevels.indexOf(b.level));
}

/** @type {(problems: Problem[]) => {level: Trouble | "well", text: string}} */
export function verdictOf(problems) {
  const known = problems.filter((problem) => problem.level !== "unknown").length;
  if (known > 0) return { level: problems[0].level, text: plural(known, "problem") };
  if (problems.length > 0) return { level: "unknown", text: "Not everything is known" };
  return { level: "well", text: "All is well" };
}
