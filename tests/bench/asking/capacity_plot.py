#!/usr/bin/env python3
"""Draws what all pairs carry together, over the number of hosts, from the results of `./dev bench scale_out`.

Usage: capacity_plot.py build/bench.json docs/capacity.svg"""
import json
import math
import pathlib
import sys

WIDTH, HEIGHT = 560, 320
LEFT, RIGHT, TOP, BOTTOM = 50, 410, 45, 270  # of the plotting area
# Label, colour and dashes. The colours are Okabe and Ito's, which colour-blind readers can tell apart.
LINES = {"nats": ("NATS", "#555555", "6 4"), "routed": ("hearsay, routed", "#0072b2", "none"),
         "flood": ("hearsay, flooded", "#d55e00", "none")}
LINE_HEIGHT = 16


def text(x: float, y: float, words: object, anchor: str = "middle", colour: str = "#222222") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{words}</text>'


def plot(series: dict[str, dict[int, float]]) -> str:
    """`series`: Mbit/s by system and number of hosts."""
    sizes = sorted({hosts for points in series.values() for hosts in points})
    highest = max(max(points.values()) for points in series.values())
    step = next(step for step in (2, 5, 10, 25, 50, 100, math.ceil(highest)) if highest <= 6 * step)
    top = step * max(math.ceil(highest / step), 1)

    def x_of(hosts: int) -> float:
        return LEFT + (RIGHT - LEFT) * hosts / sizes[-1]

    def y_of(mbit: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * mbit / top

    title = "Mbit/s that all pairs carry together, with 10 Mbit/s to each host"
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" width="{WIDTH}" '
             f'height="{HEIGHT}" font-family="sans-serif" font-size="13" role="img">', f"<title>{title}</title>",
             f'<rect width="{WIDTH}" height="{HEIGHT}" fill="#ffffff"/>', text(LEFT, TOP - 22, title, "start"),
             text((LEFT + RIGHT) / 2, BOTTOM + 38, "hosts")]
    for mbit in range(0, top + 1, step):
        parts += [f'<path d="M{LEFT} {y_of(mbit):.0f}H{RIGHT}" stroke="#dddddd"/>',
                  text(LEFT - 8, y_of(mbit) + 4, mbit, "end")]
    parts += [text(x_of(hosts), BOTTOM + 18, hosts) for hosts in sizes]
    label_y = -math.inf
    for name, points in sorted(series.items(), key=lambda entry: -entry[1][max(entry[1])]):
        label, colour, dashes = LINES[name]
        places = [(f"{x_of(hosts):.1f}", f"{y_of(mbit):.1f}") for hosts, mbit in sorted(points.items())]
        parts.append(f'<polyline points="{" ".join(map(",".join, places))}" fill="none" stroke="{colour}" '
                     f'stroke-width="2" stroke-dasharray="{dashes}"/>')
        parts += [f'<circle cx="{x}" cy="{y}" r="3" fill="{colour}"/>' for x, y in places]
        last = points[max(points)]
        label_y = max(y_of(last) + 4, label_y + LINE_HEIGHT)
        parts.append(text(RIGHT + 8, label_y, f"{label}: {last:.{0 if last >= 10 else 1}f}", "start", colour))
    return "\n".join([*parts, "</svg>\n"])


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    results, picture = map(pathlib.Path, sys.argv[1:])
    series: dict[str, dict[int, float]] = {}
    for row in json.loads(results.read_text())["results"]:
        if (row["name"], row.get("unit")) == ("scale_out", "Mbit/s"):
            series.setdefault(row["system"], {})[int(row["case"].split()[0])] = row["median"]
    if not series:
        sys.exit(f"{results} has no capacities: run `./dev bench scale_out` first")
    picture.write_text(plot(series))


if __name__ == "__main__":
    main()
