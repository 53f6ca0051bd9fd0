//! Operations on the demo's shop. Each is followed by why REST or SQL has no form of it, where that is so.

const NAMES = 'nodes { name }';
const TITLES = 'nodes { title }';

export const READS = [
  ['{ customers { nodes { id name country } pageInfo { hasNextPage } } }'],
  [
    '{ products(where: { price: { gte: 10.50, lt: "20" } }, orderBy: { price: DESC }, first: 7, offset: 2) { totalCount nodes { title price parcel { grams } } } }',
  ],
  [
    '{ reviews(orderBy: [{ stars: DESC }, { customer: { country: ASC } }], first: 30) { nodes { title customer { name } } } }',
  ],
  [`{ customers(orderBy: [{ birthday: ASC }, { customerNo: DESC }], first: 50) { ${NAMES} } }`],
  [`{ customers(orderBy: { birthday: DESC_NULLS_FIRST }) { ${NAMES} } }`, { REST: /nulls/ }],
  [
    '{ customers(orderBy: { orders: { count: DESC } }, first: 5) { nodes { name orders { totalCount } } } }',
    { REST: /totalCount/ },
  ],
  ['{ categories(orderBy: { parent: { title: ASC } }) { nodes { slug parent { slug } } } }'],
  [`{ categories(where: { not: { parent: { slug: { startsWith: "p" } } } }) { ${TITLES} } }`],
  [`{ products(where: { description: { matches: "leaves -pole" } }) { ${TITLES} } }`],
  [`{ products(search: { text: "glazed po", words: ALL, prefix: true }, first: 3) { ${TITLES} } }`, { SQL: /search/ }],
  [`{ categories(where: { parent: { isNull: true }, products: { none: {} } }) { ${TITLES} } }`],
  [`{ products(where: { categories: { some: { slug: { contains: "t" } } } }) { ${TITLES} } }`],
  [`{ categories(where: { products: { count: { gte: 5 } } }) { ${TITLES} } }`],
  [`{ products(where: { reviews: { every: { text: { contains: "e" } } } }, first: 70) { ${TITLES} } }`],
  [
    `{ customers(where: { or: [{ country: { in: ["PT", "IE"] } }, { address: { city: { eq: "hamburg", ignoreCase: true } } }] }) { ${NAMES} } }`,
  ],
  [`{ customers(where: { not: { address: { city: { ne: "Hamburg" } } } }) { ${NAMES} } }`],
  [`{ customers(where: { address: { isNull: false } }) { ${NAMES} } }`],
  [`{ customers(where: { name: { contains: "TOMÁS", ignoreCase: true } }) { ${NAMES} } }`],
  [
    `{ products(where: { not: { title: { contains: "_'%\\\\" } }, tags: { has: "green", hasAny: ["large", "pet-safe"], length: { gte: 2 } } }) { ${TITLES} } }`,
  ],
  [
    'query ($from: DateTime = "2000-01-01T00:00:00Z", $unset: BigInt @optional, $no: Boolean = false) { orders(where: { status: { ne: NEW }, placedAt: { gt: $from }, number: { eq: $unset } }) { nodes { ...F total @include(if: $no) } } } fragment F on Order { number }',
  ],
  ['{ product(by: { sku: "ZZ-14" }) { title stock } }'],
  ['{ order(by: { number: 20002 }) { lines { nodes { quantity product { title } } } } }', { SQL: /flat rows/ }],
  [`{ products(where: { title: { regex: "^S" } }) { ${TITLES} } }`, { SQL: /regex/ }],
  [
    `{ customers(where: { preferences: { path: ["deliverTo"], eq: "neighbour" } }) { ${NAMES} } }`,
    { SQL: /preferences/ },
  ],
  ['{ orders(orderBy: { status: ASC }) { nodes { number } } }'],
  [`{ products(last: 2) { ${TITLES} } }`, { SQL: /last/ }],
  ['{ products(first: 2) { nodes { called: title } } }', { REST: /aliases/ }],
  ['{ orders { nodes { lines(first: 1) { nodes { quantity } } } } }', { REST: /inside another/, SQL: /flat rows/ }],
  ['{ orders { aggregate { count } } }', { REST: /aggregate/, SQL: /aggregate/ }],
  ['{ orders { totalCount } products { totalCount } }', { REST: /one root/, SQL: /one root/ }],
  ['subscription { orders { totalCount } }', { REST: /subscriptions/, SQL: /subscriptions/ }],
  ['query @asOf(version: "1") { orders { totalCount } }', { REST: /past/, SQL: /past/ }],
];

/** Run in this order, in each language, on a customer with this address. `ID` stands for the id that the first gives. */
export const writesOf = email => [
  [
    `mutation { createCustomer(data: { email: "${email}", name: "O'Hara", tags: ["a,b"], preferences: { n: 1.50 } }) { customer { id } } }`,
  ],
  [
    'mutation { updateCustomer(by: { id: "ID" }, data: { name: "Ann", birthday: "1990-02-03" }) { customer { name } } }',
  ],
  [
    'mutation { updateCustomer(by: { id: "ID" }, increment: { loyaltyPoints: 5 }) { customer { name } } }',
    { REST: /increment/ },
  ],
  [
    'mutation { updateCustomer(by: { id: "ID" }, data: { preferences: { m: 2 } }) { customer { name } } }',
    { REST: /merge/ },
  ],
  [
    'mutation { updateCustomers(where: { id: { eq: "ID" } }, data: { status: BLOCKED }) { affectedCount } }',
    { SQL: /one record/ },
  ],
  ['mutation { deleteCustomer(by: { id: "ID" }) { deletedId } }'],
];
