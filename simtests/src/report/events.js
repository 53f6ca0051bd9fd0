// The lanes of an application's jobs, destinations and expiries.
function placeOfEvent(event, width) {
  return { left: x(event.from, width), right: x(event.to, width), top: event.lane.top + EVENT_TOP + event.row * FLOW_CALL_HEIGHT, height: FLOW_CALL_HEIGHT - 3 };
}

function drawEvents(pen, lane, width) {
  for (const event of lane.items) {
    const { left, right, top, height } = placeOfEvent(event, width);
    if (right < GUTTER || left > width) continue;
    const from = Math.max(left, GUTTER - 4), wide = Math.max(Math.min(right, width + 4) - from, 5);
    drawCall(pen, from, top, wide, height, { end: event.end, writes: true, kind: event.line.what }, true);
    if (event === chosen) box(pen, from - 3, top - 3, wide + 6, height + 6, { stroke: colours['ink-1'], line: 2 });
  }
}

function eventUnder(lane, px, py, width) {
  return lane.items.findLast((event) => {
    const { left, right, top, height } = placeOfEvent(event, width);
    return py >= top - 1 && py <= top + height + 2 && px >= left - 2 && px <= Math.max(right, left + 5) + 2;
  });
}

function chooseEvent(event) {
  const { who, what, words, note, version } = event.line;
  chosen = event;
  show([element('h2', {}, `${who}: ${what}`),
    facts([['what', words], ['outcome', note], ['began', seconds(event.from)], ['took', event.to > event.from ? span(event.to - event.from) : ''], ['version', version]])]);
  draw();
}
