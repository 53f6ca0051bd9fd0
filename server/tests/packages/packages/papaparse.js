import Papa from "papaparse";

export default () => [
  Papa.parse('\ufeffname;price;since\r\n"Fern; ""green""";19.5;2021-03-28T00:30:00Z\r\nMöhre;1', { header: true, dynamicTyping: true }),
  Papa.unparse([{ name: "a,b\nc", sum: "=1+1" }], { escapeFormulae: true }),
];
