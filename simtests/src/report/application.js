// What the page of an application adds: flows as joined bars, a lane for each invariant, and the story.
const flows = new Map();
for (const step of application?.steps ?? []) {
  if (!flows.has(step.flow)) flows.set(step.flow, { name: step.flow_name, caller: step.caller, calls: [] });
  for (const call of step.calls.map((order) => callOf.get(order))) { call.step = step; flows.get(step.flow).calls.push(call); }
}

function drawFlows(pen, lane, width) {
  for (const flow of flows.values()) {
    if (flow.calls[0]?.lane !== lane) continue;
    const places = flow.calls.map((call) => placeOf(call, width)), { top, height } = places[0];
    const left = Math.max(places[0].left, GUTTER - 8), right = Math.min(Math.max(...places.map((place) => Math.max(place.right, place.left + 3))), width + 8);
    if (right < left) continue;
    box(pen, left - 4, top - 4, right - left + 8, height + 8, { fill: faded(colours.past, 10), stroke: faded(colours.past, 50) });
    pen.fillStyle = faded(colours.past, 70);
    places.slice(1).forEach((place, before) => { pen.fillRect(places[before].right, top + height / 2 - 1, Math.max(0, place.left - places[before].right), 2); });
    const name = flow.caller === 'admin' ? flow.name : `${flow.name}, as ${flow.caller}`;
    const next = lane.calls.find((call) => call.step.flow !== flow.calls[0].step.flow && call.from > flow.calls[0].from);
    text(pen, name, Math.max(left - 3, GUTTER + 2), top - 8, { colour: 'past', size: 11, room: (next ? x(next.from, width) : width) - left - 8 });
  }
}

// Below each call and event of the story: its number and its words, in the first row that has room.
function drawLabels(pen, lane, width) {
  const lines = labelsOf(lane.name), ends = lines.map(() => -Infinity);
  for (const line of lines) {
    const place = { left: x(line.micros, width), right: x(Math.max(line.micros, (line.call ?? line.event).to), width) };
    if (place.right < GUTTER || place.left > width) continue;
    const words = [line.what, line.words].filter(Boolean).join('  '), remark = line.finding || line.note;
    pen.font = `400 11.5px ${colours.mono}`;
    const wide = pen.measureText(remark ? `${words}  ${remark}` : words).width + 24;
    // The number stays below its call. The words follow it, or come before it where the lane ends.
    const anchor = Math.min(Math.max(place.left - 4, GUTTER + 2), width - 18), fits = anchor + wide <= width || anchor - GUTTER < width - anchor;
    const left = fits ? anchor : Math.max(anchor + 16 - wide, GUTTER + 2), right = fits ? Math.min(anchor + wide, width) : anchor + 16;
    const row = ends.findIndex((end) => end < left);
    ends[row] = right + 6;
    const top = lane.top + lane.labelTop + row * LABEL_HEIGHT;
    pen.fillStyle = colours['surface-1']; pen.fillRect(left, top, right - left, 16);
    pen.fillStyle = colours[line.finding ? 'bad' : 'ink-2'];
    pen.beginPath(); pen.arc(anchor + 8, top + 8, 8, 0, 7); pen.fill();
    pen.textAlign = 'center'; text(pen, String(line.number), anchor + 8, top + 12, { colour: 'bg', size: 11, weight: 600, mono: true }); pen.textAlign = 'left';
    const start = fits ? left + 21 : left, room = right - left - 21;
    // Where room is short, the words give way to a finding.
    pen.font = `400 11.5px ${colours.mono}`;
    const kept = line.finding ? Math.min(pen.measureText(remark).width + 1, room * 0.7) : 0;
    const used = text(pen, remark ? `${words}  ` : words, start, top + 12, { mono: true, room: room - kept });
    if (remark) text(pen, remark, start + used, top + 12, { mono: true, colour: line.finding ? 'bad' : 'ink-2', room: room - used });
  }
}

// The most changes of a verdict that a run records: `VERDICTS_MAX` in `check/invariant.rs`.
const VERDICTS_MAX = 8;

// A run passes despite the findings that `--allow` accepts.
function passedHeadline() {
  if (!application) return 'Everything held';
  const broken = application.invariants.filter((one) => one.verdicts.length).map((one) => one.name);
  return broken.length ? `Passed, with allowed violations of ${broken.join(', ')}` : 'Passed: nothing was found that is not allowed';
}

function drawInvariant(pen, lane, width) {
  const { verdicts, message } = lane.invariant, top = lane.top + 7;
  intervals([[ZERO, true], ...verdicts.map((verdict) => [verdict.at, verdict.holds])], data.ends).forEach((one, place) => {
    const left = Math.max(x(one.from, width), GUTTER), right = Math.min(x(one.to, width), width), [holds] = one.is;
    if (right < left) return;
    const doubt = place >= VERDICTS_MAX ? 'later changes are not recorded' : !verdicts.length && data.verdict !== 'pass' ? 'not found false' : '';
    const colour = colours[doubt ? 'ink-2' : holds ? 'ok' : 'bad'], words = holds ? doubt || 'holds' : place === 1 && message ? `false: ${message}` : 'false';
    box(pen, left, top, Math.max(right - left, 3), 21, { fill: faded(colour, holds ? 14 : 24), stroke: faded(colour, 75) });
    text(pen, words, left + 7, top + 15, { colour: holds ? 'ink-2' : 'ink-1', weight: holds ? 400 : 600, room: right - left - 10 });
  });
}

// An answer, with the lines marked that the other one lacks.
function compared(json, other, kind) {
  const bare = (line) => line.replace(/,$/, ''), others = new Map();
  for (const line of pretty(other).split('\n').map(bare)) others.set(line, (others.get(line) ?? 0) + 1);
  const lines = pretty(json).split('\n').flatMap((line) => {
    const left = others.get(bare(line)) ?? 0;
    others.set(bare(line), left - 1);
    return [left > 0 ? line : element('mark', {}, line), '\n'];
  });
  return element('pre', { class: kind, tabindex: 0, 'aria-label': `The response ${kind} the commit` }, ...lines);
}

function invariantDetails(invariant, at) {
  const verdict = invariant.verdicts.findLast((one) => one.at <= at) ?? invariant.verdicts[0];
  const head = [element('h2', {}, invariant.name), element('p', { class: 'quiet' }, invariant.location), element('pre', {}, invariant.expression)];
  if (!verdict) return [...head, element('h3', {}, data.verdict === 'pass' ? 'It held at every check' : 'It was not found false, but the run may have ended before its checks')];
  return [...head,
    element('h3', {}, `Before the commit, to ${verdict.caller}: ${verdict.holds ? 'false' : 'true'}`), compared(verdict.before, verdict.after, 'before'),
    element('h3', {}, `After it, at ${seconds(verdict.at)}: ${verdict.holds ? 'true' : 'false'}`), compared(verdict.after, verdict.before, 'after')];
}

function storyParts(story) {
  const follow = (line) => { toggle(false); if (line.call) choose(line.call, { follow: true }); else if (line.event) chooseEvent(line.event); else show(momentDetails(line.micros)); };
  const rows = storyLines.map((line) => element('tr', { class: line.finding ? 'is-found' : false },
    cell(element('button', { onclick: () => follow(line), 'aria-label': `Show event ${line.number}` }, String(line.number))),
    cell(`${(Math.max(0, line.micros - ZERO) / 1e6).toFixed(story.digits)} s`, 'number'), cell(line.who), cell(line.what), cell(line.words, 'words'),
    element('td', { class: 'words' }, element('span', { class: 'note' }, line.note), line.note && line.finding ? '; ' : '', element('span', { class: 'finding' }, line.finding))));
  return [
    element('h2', { id: 'wrong-title', class: 'headline' }, story.headline),
    ...(story.of_vivarium ? [element('p', { class: 'found' }, 'This is a fault of Vivarium: please report this plan.')] : []),
    ...(story.omitted ? [element('p', { class: 'found' }, `Other events not shown here: ${story.omitted}`)] : []),
    element('div', { class: 'story' }, element('table', { 'aria-label': 'Steps to reproduce' }, element('tbody', {}, ...rows))),
    ...(story.schema.length ? [element('details', {}, element('summary', {}, 'The generated schema'), element('pre', { tabindex: 0 }, story.schema.join('\n')))] : []),
  ];
}

// Fits the story into the view, with room on the right for its last words.
function showStory() {
  const wrong = data.violation, calls = storyLines.map((line) => line.call).filter(Boolean);
  const from = Math.min(wrong.at, ...storyLines.map((line) => Math.max(line.micros, ZERO))), to = Math.max(wrong.at, ...calls.map((call) => call.to));
  const length = Math.max(to - from, 1000);
  whole.to = Math.max(whole.to, to + length * 0.45);
  toggle(false); look(from - length * 0.05, to + length * 0.45);
  const broken = wrong.checker === 'invariant' && application.invariants.find((one) => one.name === wrong.class), call = callOf.get(wrong.calls.at(-1));
  const event = storyLines.find((line) => line.finding && line.event)?.event;
  if (broken) show(invariantDetails(broken, wrong.at)); else if (call) choose(call); else if (event) chooseEvent(event); else show(momentDetails(wrong.at));
}
