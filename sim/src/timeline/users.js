// The first view: the table, the faults, and a band for each region. A cursor marks one interval.

const element = (id) => document.getElementById(id);

/** A new element with text in it; nothing of a run is ever taken for HTML. */
function made(name, text, more = {}) {
  return Object.assign(document.createElement(name), { textContent: text }, more);
}

/** Further rows of faults are folded away, so that the regions stay in sight. */
const FAULT_ROWS_MAX = 6;

/** The series of `bands.rs` that get a row if they are not all zero. */
const FAILURES = [
  { key: "refusedPosts", label: "refused posts", tone: "bad", isCount: true },
  { key: "slowPosts", label: "slow posts (over 1 s)", tone: "unsure", isCount: true },
  { key: "failedReads", label: "failed reads", tone: "bad", isCount: true },
  { key: "withoutLedger", label: "without ledger", tone: "soft", isCount: false },
  { key: "lostPosts", label: "lost posts", tone: "bad", isCount: true },
];

/** The least of 1, 2, 5, 10, 20 and so on that is at least `value`. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((digit) => digit * power).find((round) => round >= value);
}

const secondsText = (micros) => `${Number((micros / 1e6).toFixed(2))} s`;
const ageText = (millis) => (millis < 1_000 ? `${millis} ms` : `${Number((millis / 1_000).toFixed(1))} s`);

/** The end of the last fault or effect on users. The simulator's own checks can go on for minutes after it. */
function endOfImpact({ bands, faults, interval }) {
  const series = bands.flatMap((band) => [band.stalenessMs ?? [], ...FAILURES.map(({ key }) => band[key])]);
  const effects = series.map((values) => (values.findLastIndex((value) => value > 0) + 1) * interval);
  return Math.max(...effects, ...faults.map(({ periods }) => periods.at(-1)[1]));
}

class UsersView {
  constructor(users, run) {
    this.users = users;
    this.interval = users.interval;
    this.end = Math.min(run.end, Math.max(run.caption.lasting, endOfImpact(users)) + users.interval);
    this.slider = element("cursor");
    this.slider.max = Math.ceil(this.end / users.interval) - 1;
    this.readouts = [];
    const changes = users.faults.flatMap(({ periods }) => periods.flat());
    this.faultChanges = changes.sort((one, other) => one - other);
    this.addTable();
    this.addAxis();
    this.addFaults();
    // All regions have one scale. It reaches 1 s at least, so that normal latency does not look like an outage.
    const scaleMs = roundUp(Math.max(1_000, ...users.bands.map((band) => Math.max(...band.stalenessMs ?? []))));
    for (const band of users.bands) this.addBand(band, scaleMs);
    this.slider.oninput = () => this.moveTo(this.time);
    this.moveTo(this.faultChanges[0] ?? 0);
  }

  /** The start of the interval at the cursor. */
  get time() { return this.slider.valueAsNumber * this.interval; }

  percent(time) { return `${100 * time / this.end}%`; }

  moveTo(time) {
    this.slider.value = Math.floor(time / this.interval);
    const interval = `${secondsText(this.time)} to ${secondsText(Math.min(this.end, this.time + this.interval))}`;
    const spoken = [interval];
    for (const { cell, name, textAt } of this.readouts) {
      cell.textContent = textAt(this.slider.valueAsNumber);
      if (cell.textContent) spoken.push(`${name}: ${cell.textContent}`);
    }
    this.slider.setAttribute("aria-valuetext", spoken.join("; "));
    element("interval").textContent = interval;
    element("show-packets").textContent = `Packets at ${secondsText(this.time)}`;
    element("chart").style.setProperty("--cursor", this.percent(this.time));
  }

  /** The actions by key. */
  get keys() {
    const { time, faultChanges, interval } = this;
    return {
      ArrowLeft: () => this.moveTo(time - interval),
      ArrowRight: () => this.moveTo(time + interval),
      n: () => this.moveTo(faultChanges.find((change) => change >= time + interval) ?? time),
      p: () => this.moveTo(faultChanges.findLast((change) => change < time) ?? time),
    };
  }

  addTable() {
    const [heading, ...rows] = this.users.table;
    element("table").createTHead().insertRow().append(...heading.map((text) => made("th", text, { scope: "col" })));
    const body = element("table").createTBody();
    for (const [region, ...figures] of rows) {
      body.insertRow().append(made("th", region, { scope: "row" }), ...figures.map((text) => made("td", text)));
    }
    element("notes").append(...this.users.notes.map((text) => made("p", text)));
  }

  addAxis() {
    const step = roundUp(Math.max(this.end / 8, 10_000));
    element("chart").style.setProperty("--grid", this.percent(step));
    // A label any nearer to the end would stick out of the page.
    for (let time = 0; time < this.end * 0.96; time += step) {
      const tick = made("span", secondsText(time));
      tick.style.left = this.percent(time);
      element("axis").append(tick);
    }
  }

  addGroup(name) {
    const group = made("section", "", { className: "group", ariaLabel: name });
    group.append(made("h2", name));
    element("chart").append(group);
    return group;
  }

  /** Adds a row, and returns its track. `textAt` gives its value in the interval with an index. */
  addRow(group, label, tone, textAt) {
    const row = made("div", "", { className: "row" });
    const cell = made("span", "", { className: "value" });
    const track = made("div", "", { className: `track ${tone}` });
    const point = ({ clientX }) => {
      const { left, width } = track.getBoundingClientRect();
      this.moveTo(this.end * (clientX - left) / width);
    };
    track.onclick = point;
    track.onpointermove = (event) => { if (event.buttons) point(event); };
    row.append(made("span", label), cell, track);
    group.append(row);
    this.readouts.push({ cell, name: `${group.closest(".group").ariaLabel}, ${label}`, textAt });
    return track;
  }

  addBar(track, from, until) {
    const bar = made("div", "", { className: "period", title: `${secondsText(from)} to ${secondsText(until)}` });
    bar.style.left = this.percent(from);
    bar.style.width = this.percent(until - from);
    track.append(bar);
  }

  addFaults() {
    const { faults, interval } = this.users;
    let group = this.addGroup(faults.length ? "Faults" : "No faults");
    for (const [row, { label, periods }] of faults.entries()) {
      if (row === FAULT_ROWS_MAX) {
        group = group.appendChild(made("details", ""));
        group.append(made("summary", `${faults.length - row} more`));
      }
      const isActive = (index) =>
        periods.some(([from, until]) => from < (index + 1) * interval && Math.max(until, from + 1) > index * interval);
      const track = this.addRow(group, label, "fault", (index) => (isActive(index) ? "now" : ""));
      for (const [from, until] of periods) this.addBar(track, from, until);
    }
  }

  addBand(band, scaleMs) {
    const { interval } = this;
    const group = this.addGroup(band.name);
    if (band.stalenessMs) this.addStaleness(group, band.stalenessMs, scaleMs);
    else this.addRow(group, "staleness: not measured", "soft", () => "");
    for (const { key, label, tone, isCount } of FAILURES) {
      const values = band[key];
      const total = values.reduce((sum, value) => sum + value, 0);
      if (total === 0) continue;
      const textAt = (index) => {
        if (values[index] === 0) return "";
        return isCount ? `${values[index]} now` : "now";
      };
      const track = this.addRow(group, isCount ? `${label}: ${total}` : label, tone, textAt);
      let first = 0;
      for (const [index, value] of values.entries()) {
        if (value === 0) first = index + 1;
        else if (!values[index + 1]) this.addBar(track, first * interval, Math.min(this.end, (index + 1) * interval));
      }
    }
  }

  addStaleness(group, agesMs, scaleMs) {
    const track = this.addRow(group, "staleness", "staleness", (index) => ageText(agesMs[index]));
    const plot = element("plot").content.firstElementChild.cloneNode(true);
    plot.setAttribute("viewBox", `0 0 ${this.end / this.interval} ${scaleMs}`);
    plot.ariaLabel = `at most ${ageText(Math.max(...agesMs))}`;
    const steps = agesMs.map((age) => `V${scaleMs - age}h1`).join("");
    plot.firstElementChild.setAttribute("d", `M0 ${scaleMs}${steps}V${scaleMs}`);
    const scale = made("div", "", { className: "scale", ariaHidden: "true" });
    scale.append(made("span", ageText(scaleMs)), made("span", ageText(scaleMs / 2)));
    track.append(plot, scale);
  }
}
