//! The examples of the demo, in the order of its tour. They are offered only where they work: on the demo's own data.

import { type GraphQLSchema, parse, validate } from 'graphql';
import { database, MAIN } from '../../api/connection';
import { isActive, loadCollections, loadDatabases } from '../../api/databases';
import { ask } from '../../api/http';
import type { Collection } from '../../collection';
import { privileges } from '../../state/session';
import { type TourName, tourOf } from './tours';

export interface Step {
  id: 'relation' | 'live' | 'past' | 'users' | 'view';
  tour: TourName;
  name: string;
  text: string;
  query: string;
}

export const SALE = 'updateProduct(by: { sku: "ZZ-14" }, increment: { stock: -1 })';
export const USERS = { Ada: 'ada@example.com', Bob: 'bob@example.com' };

const user = (name: keyof typeof USERS, todos: string[]) => `  ${name.toLowerCase()}: upsertUser(
    by: { email: "${USERS[name]}" }
    create: {
      email: "${USERS[name]}"
      todos: { create: [${todos.map(text => `\n        { text: "${text}" }`).join('')}
      ] }
    }
  ) { created }`;

export const STEPS: Step[] = [
  {
    id: 'relation',
    tour: 'shop',
    name: 'A relation',
    text: 'One query follows relations in any direction: here from orders to their customers, lines and products.',
    query: `query LatestOrders {
  orders(
    orderBy: { placedAt: DESC }
    first: 3
  ) {
    nodes {
      number
      total
      customer { name country }
      lines {
        nodes {
          quantity
          product { title }
        }
      }
    }
  }
}
`,
  },
  {
    id: 'live',
    tour: 'shop',
    name: 'A live query',
    text: 'Write subscription in place of query, and the result follows every commit. Sell a plant, and watch its stock.',
    query: `subscription LiveStock {
  products(
    where: { tags: { has: "low-light" } }
    orderBy: { title: DESC }
  ) {
    nodes { title stock price }
  }
}
`,
  },
  {
    id: 'past',
    tour: 'shop',
    name: 'The past',
    text: 'With @asOf, any query reads an earlier version of the whole database. Sell a plant, then compare.',
    query: `query StockBefore($version: CommitVersion)
@asOf(version: $version) {
  product(by: { sku: "ZZ-14" }) {
    title
    stock
  }
}
`,
  },
  {
    id: 'users',
    tour: 'todos',
    name: 'Two users',
    text: 'The database todos has accounts and access rules. This mutation adds two users with their to-dos: the next step needs them.',
    query: `mutation AddTwoUsers {
${user('Ada', ['Water the fern', 'Repot the ZZ plant'])}
${user('Bob', ['Order tulip bulbs'])}
}
`,
  },
  {
    id: 'view',
    tour: 'todos',
    name: 'View as',
    text: 'This query has no filter, so an admin gets all to-dos. Run it as Ada or Bob: a rule in the schema gives each user only their own.',
    query: `query MyTodos {
  todos {
    nodes {
      text
      done
      owner { email }
    }
  }
}
`,
  },
];

/** The steps of the tour, those of the other database included; none if this is not the demo. */
export async function loadSteps(schema: GraphQLSchema | undefined, all: readonly Collection[]): Promise<Step[]> {
  const tour = tourOf(all);
  if (!schema || !tour || !privileges.value?.clusterAdmin) return [];
  if (tour === 'todos') {
    // A view lacks the mutation of the step before.
    const query = STEPS.find(step => step.id === 'view')?.query as string;
    const isValid = validate(schema, parse(query)).length === 0;
    const shop = isValid ? await loadCollections(MAIN, { withSizes: false }) : [];
    return shop.some(one => one.name === 'OrderLine') ? STEPS : [];
  }
  const own = STEPS.filter(step => step.tour === 'shop');
  if (own.some(step => validate(schema, parse(step.query)).length > 0)) return [];
  if (!(await ask('{ product(by: { sku: "ZZ-14" }) { id } }')).product) return [];
  const hasTodos = (await loadDatabases()).some(one => one.name === 'todos' && isActive(one));
  return database === MAIN && hasTodos ? STEPS : own;
}
