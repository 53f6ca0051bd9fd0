//! The page's code that writes snippets, for a test without a browser.

export { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
export { curl } from '../../src/pages/app/curl';
export { apollo, python, typescript, urql } from '../../src/pages/app/programs';
export { requestOf } from '../../src/pages/app/request';
export { rest } from '../../src/pages/app/rest';
export { sql } from '../../src/pages/app/statement';
export { inversesOf } from '../../src/pages/data/rules';
