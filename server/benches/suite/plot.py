"""Draws ratios as an SVG: bars that start at 1 on a logarithmic axis."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from html import escape

WIDTH, LINE, TOP = 900, 17, 66
AGAINST_X, RATIO_X, AXIS_LEFT, AXIS_RIGHT = 290, 430, 450, 880
BETTER, WORSE = "#0072b2", "#d55e00"
TICKS = (0.001, 0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 100, 1000)


@dataclass(frozen=True)
class Bar:
    case: str
    against: str
    ratio: float


def draw(parts: Mapping[str, list[Bar]]) -> str:
    values = [value for bars in parts.values() for bar in bars for value in (1, bar.ratio)]
    low, high = min(values) / 1.3, max(values) * 1.3
    height = TOP + LINE * sum(len(bars) + 1.5 for bars in parts.values())

    def position(ratio: float) -> float:
        return AXIS_LEFT + (AXIS_RIGHT - AXIS_LEFT) * math.log(ratio / low) / math.log(high / low)

    shapes = [_box(0, 0, WIDTH, height, "white"), *_legend()]
    for tick in (tick for tick in TICKS if low <= tick <= high):
        shapes.append(_box(position(tick) - 0.5, TOP - 10, 1, height - TOP, "#555" if tick == 1 else "#e3e3e3"))
        shapes.append(_text(position(tick), TOP - 16, f"{tick:g}×", 'text-anchor="middle"'))
    y = float(TOP)
    for name, bars in parts.items():
        shapes.append(_text(12, y, name, 'font-weight="bold"'))
        for nth, bar in enumerate(bars, 1):
            shapes += _bar(bar, y + nth * LINE, position)
        y += LINE * (len(bars) + 1.5)
    frame = f'width="{WIDTH}" height="{height:.0f}" viewBox="0 0 {WIDTH} {height:.0f}"'
    opening = f'<svg xmlns="http://www.w3.org/2000/svg" {frame} font-family="sans-serif" font-size="12">'
    return "\n".join([opening, *shapes, "</svg>\n"])


def _legend() -> list[str]:
    return [
        _text(12, 22, "Above 1, Vivarium is better", 'font-weight="bold" font-size="14"'),
        _text(AGAINST_X, TOP - 16, "against"),
        _text(RATIO_X, TOP - 16, "ratio", 'text-anchor="end"'),
    ]


def _bar(bar: Bar, y: float, position: Callable[[float], float]) -> list[str]:
    left, right = sorted([position(1), position(bar.ratio)])
    return [
        _text(22, y, bar.case),
        _text(AGAINST_X, y, bar.against, 'fill="#555"'),
        _text(RATIO_X, y, f"{bar.ratio:g}", 'text-anchor="end"'),
        _box(left, y - 10, right - left, 11, BETTER if bar.ratio >= 1 else WORSE),
    ]


def _box(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.1f}" y="{y:.1f}" width="{width:.1f}" height="{height:.1f}" fill="{colour}"/>'


def _text(x: float, y: float, text: str, attributes: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" {attributes}>{escape(text)}</text>'
