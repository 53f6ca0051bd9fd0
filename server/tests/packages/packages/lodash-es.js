import cloneDeep from "lodash-es/cloneDeep.js";
import groupBy from "lodash-es/groupBy.js";
import isEqual from "lodash-es/isEqual.js";
import kebabCase from "lodash-es/kebabCase.js";
import template from "lodash-es/template.js";

const nested = { when: new Date(0), tags: new Set(["a"]), bytes: new Uint8Array([1]) };

export default () => [isEqual(cloneDeep(nested), nested), groupBy([1.2, 1.7, 2], Math.floor), kebabCase("Déjà Vu"), template("<%- name %>")({ name: "<b>" })];
