//! The examples of the demo, in the order of its tour. They are offered only where they work: on the demo's own data.

import { type GraphQLSchema, parse, validate } from 'graphql';
import { database, MAIN } from '../../api/connection';
import { findDatabases, isActive, loadCollections } from '../../api/databases';
import { ask } from '../../api/http';
import { requestOk } from '../../api/request';
import type { Collection } from '../../collection';
import { privileges } from '../../state/session';
import { type TourName, tourOf } from './tours';

export interface Step {
  id: 'relation' | 'live' | 'past' | 'search' | 'function' | 'trigger' | 'job' | 'users' | 'view';
  tour: TourName;
  name: string;
  text: string;
  query: string;
  /** The button that runs the query, if that writes. */
  confirm?: string;
  /** Buttons for writes that the query then shows. */
  writes?: { name: string; field: string; selection: string }[];
  /** What the shop of an earlier release may lack. */
  needs?: Feature;
}

type Feature = 'search' | 'functions';

export const SALE = 'updateProduct(by: { sku: "ZZ-14" }, increment: { stock: -1 })';
export const USERS = { Ada: 'ada@example.com', Bob: 'bob@example.com' };
export const PASSWORD = 'water the fern';

const ORDER = 20095;
const BUYER = 'annika.behrens@example.com';
const setStatus = (name: string, status: string) => ({
  name,
  field: `updateOrder(by: { number: ${ORDER} }, data: { status: ${status} })`,
  selection: '{ order { id } }',
});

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
    id: 'search',
    tour: 'shop',
    name: 'Search',
    needs: 'search',
    text: 'With @search on a field, a list ranks records by their words. It knows the forms of a word, and tolerates a typo.',
    query: `query FindPlants {
  products(
    search: { text: "bostn ferns" }
    first: 3
  ) {
    totalCount
    edges {
      score
      node { title description }
    }
  }
}
`,
  },
  {
    id: 'function',
    tour: 'shop',
    name: 'A function',
    needs: 'functions',
    text: 'placeOrder is JavaScript that runs in one transaction: it checks the stock, takes from it, and sets the price.',
    confirm: 'Place the order',
    query: `mutation PlaceOrder {
  placeOrder(
    email: "${BUYER}"
    sku: "SNK-12"
    quantity: 2
  ) {
    number
    total
    lines {
      nodes {
        quantity
        product { title stock }
      }
    }
  }
}
`,
  },
  {
    id: 'trigger',
    tour: 'shop',
    name: 'A trigger',
    needs: 'functions',
    text: `A trigger adds to a write, whoever makes it. Cancel order ${ORDER}, and its products return to stock in the same commit.`,
    writes: [setStatus('Cancel the order', 'CANCELLED'), setStatus('Reopen it', 'NEW')],
    query: `subscription OrderedProducts {
  products(where: {
    lines: { some: {
      order: { number: { eq: ${ORDER} } }
    } }
  }) {
    nodes { title stock }
  }
}
`,
  },
  {
    id: 'job',
    tour: 'shop',
    name: 'A job',
    needs: 'functions',
    text: 'placeOrder also queues a job, which cancels the order unless it is paid in time. Order with 5 seconds to pay, and watch its status.',
    writes: [
      {
        name: 'Order and do not pay',
        field: `placeOrder(email: "${BUYER}", sku: "SNK-12", timeToPay: "PT5S")`,
        selection: '{ id }',
      },
    ],
    query: `subscription NewestOrders {
  orders(
    orderBy: { number: DESC }
    first: 3
  ) {
    nodes { number status total }
  }
}
`,
  },
  {
    id: 'users',
    tour: 'todos',
    name: 'Two users',
    text: `The database todos has accounts and access rules. The button adds two users with their to-dos, and sets their password to “${PASSWORD}”: with it they can sign in to the app in examples/todos.`,
    confirm: 'Add Ada and Bob',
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
    return shop.some(one => one.name === 'OrderLine') ? await supportedSteps() : [];
  }
  const fits = (step: Step) => step.tour !== 'shop' || validate(schema, parse(step.query)).length === 0;
  if (STEPS.some(step => !step.needs && !fits(step))) return [];
  const hasFunctions = schema.getMutationType()?.getFields().placeOrder !== undefined;
  const steps = STEPS.filter(step => fits(step) && (hasFunctions || step.needs !== 'functions'));
  const own = steps.filter(step => step.tour === 'shop');
  if (!(await ask('{ product(by: { sku: "ZZ-14" }) { id } }')).product) return [];
  const hasTodos = (await findDatabases('todos')).databases.some(one => one.name === 'todos' && isActive(one));
  return database === MAIN && hasTodos ? steps : own;
}

/** From the other database: the steps for which the shop has what they need. */
async function supportedSteps(): Promise<Step[]> {
  const query = '{ search: __type(name: "ProductSearch") { name } root: __type(name: "Mutation") { fields { name } } }';
  const headers = { 'content-type': 'application/json' };
  const body = JSON.stringify({ query });
  const { data } = await (await requestOk('/graphql', { database: MAIN, method: 'POST', headers, body })).json();
  const has: Record<Feature, boolean> = {
    search: Boolean(data?.search),
    functions: Boolean(data?.root?.fields.some((field: { name: string }) => field.name === 'placeOrder')),
  };
  return STEPS.filter(({ needs }) => !needs || has[needs]);
}
