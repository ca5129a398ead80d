
// ---- services and duties: a table each, there only when it has rows

const kServiceRowsMax = 200;

const sinceColumn = { name: "Since", wide: true, value: (row) => row.since,
  show: (cell, row) => cell.append(new Date(row.since).toLocaleString()) };

const services = new Table(byId("services"), "Services and who offers them", [
  { name: "Service", value: (s) => s.service },
  { name: "Host", value: (s) => s.label },
  { name: "Port", number: true, value: (s) => s.port },
  { name: "State", value: (s) => (s.well ? "healthy" : "failing"),
    show: (cell, s) => cell.append(
      make("span", { class: s.well ? "state" : "state failed" }, s.well ? "healthy" : "failing"),
      make("div", { class: "note" }, s.why)) },
  sinceColumn,
], 3, false);

const kDutyLooks = {
    holds: '',
    running: '',
    failed: 'failed',
    unknown: 'suspect'
};

const duties = new Table(
    byId('duties'), 'Duties and who does them',
    [
        {name: 'Duty', value: (d) => d.duty},
        {name: 'Host', value: (d) => d.label},
        {
            name: 'State',
            value: (d) => d.state,
            show: (cell, d) => cell.append(make(
                'span', {class: 'state ' + (kDutyLooks[d.state] ?? 'left')},
                d.state === 'failed' ? 'failed (exit ' + d.exit + ')' : d.state))
        },
        sinceColumn,
    ],
    0, false);

function showListing(name, table, rows, notes) {
  byId(name + "-section").hidden = rows.length + notes.length === 0;
  table.show(rows, kServiceRowsMax);
  if (rows.length > kServiceRowsMax) notes.push("and " + (rows.length - kServiceRowsMax) + " more");
  byId(name + "-note").textContent = notes.join("; ");
}

function showServices(state) {
  showListing("services", services,
    state.offers.services.map((s) => ({ ...s, key: [s.service, s.label, s.host].join(" ") })),
    state.offers.problems.map((p) => p.label + ": " + p.text));
  showListing("duties", duties,
    state.duties.map((d) => ({ ...d, key: [d.duty, d.state, d.label, d.host].join(" ") })), []);
}
