import{O as e,i}from"./graphql.js";import{A as n,Cr as r,In as t,Jn as a,Jt as o,M as s,k as c,xr as l}from"./app.js";import{R as u}from"./Query.js";var d=`updateProduct(by: { sku: "ZZ-14" }, increment: { stock: -1 })`,f={Ada:`ada@example.com`,Bob:`bob@example.com`},p=`water the fern`,m=20095,h=`annika.behrens@example.com`,g=(e,i)=>({name:e,field:`updateOrder(by: { number: ${m} }, data: { status: ${i} })`,selection:`{ order { id } }`}),_=(e,i)=>`  ${e.toLowerCase()}: upsertUser(
    by: { email: "${f[e]}" }
    create: {
      email: "${f[e]}"
      todos: { create: [${i.map(e=>`
        { text: "${e}" }`).join(``)}
      ] }
    }
  ) { created }`,v=[{id:`relation`,tour:`shop`,name:`A relation`,text:`One query follows relations in any direction: here from orders to their customers, lines and products.`,query:`query LatestOrders {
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
`},{id:`live`,tour:`shop`,name:`A live query`,text:`Write subscription in place of query, and the result follows every commit. Sell a plant, and watch its stock.`,query:`subscription LiveStock {
  products(
    where: { tags: { has: "low-light" } }
    orderBy: { title: DESC }
  ) {
    nodes { title stock price }
  }
}
`},{id:`past`,tour:`shop`,name:`The past`,text:`With @asOf, any query reads an earlier version of the whole database. Sell a plant, then compare.`,query:`query StockBefore($version: CommitVersion)
@asOf(version: $version) {
  product(by: { sku: "ZZ-14" }) {
    title
    stock
  }
}
`},{id:`search`,tour:`shop`,name:`Search`,needs:`search`,text:`With @search on a field, a list ranks records by their words. It knows the forms of a word, and tolerates a typo.`,query:`query FindPlants {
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
`},{id:`function`,tour:`shop`,name:`A function`,needs:`functions`,text:`placeOrder is JavaScript that runs in one transaction: it checks the stock, takes from it, and sets the price.`,confirm:`Place the order`,query:`mutation PlaceOrder {
  placeOrder(
    email: "${h}"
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
`},{id:`trigger`,tour:`shop`,name:`A trigger`,needs:`functions`,text:`A trigger adds to a write, whoever makes it. Cancel order ${m}, and its products return to stock in the same commit.`,writes:[g(`Cancel the order`,`CANCELLED`),g(`Reopen it`,`NEW`)],query:`subscription OrderedProducts {
  products(where: {
    lines: { some: {
      order: { number: { eq: ${m} } }
    } }
  }) {
    nodes { title stock }
  }
}
`},{id:`job`,tour:`shop`,name:`A job`,needs:`functions`,text:`placeOrder also queues a job, which cancels the order unless it is paid in time. Order with 5 seconds to pay, and watch its status.`,writes:[{name:`Order and do not pay`,field:`placeOrder(email: "${h}", sku: "SNK-12", timeToPay: "PT5S")`,selection:`{ id }`}],query:`subscription NewestOrders {
  orders(
    orderBy: { number: DESC }
    first: 3
  ) {
    nodes { number status total }
  }
}
`},{id:`users`,tour:`todos`,name:`Two users`,text:`The database todos has accounts and access rules. The button adds two users with their to-dos, and sets their password to “${p}”: with it they can sign in to the app in examples/todos.`,confirm:`Add Ada and Bob`,query:`mutation AddTwoUsers {
${_(`Ada`,[`Water the fern`,`Repot the ZZ plant`])}
${_(`Bob`,[`Order tulip bulbs`])}
}
`},{id:`view`,tour:`todos`,name:`View as`,text:`This query has no filter, so an admin gets all to-dos. Run it as Ada or Bob: a rule in the schema gives each user only their own.`,query:`query MyTodos {
  todos {
    nodes {
      text
      done
      owner { email }
    }
  }
}
`}];async function y(a,l){let d=u(l);if(!a||!d||!o.value?.clusterAdmin)return[];if(d===`todos`){let n=v.find(e=>e.id===`view`)?.query;return(i(a,e(n)).length===0?await s(`main`,{withSizes:!1}):[]).some(e=>e.name===`OrderLine`)?await b():[]}let f=n=>n.tour!==`shop`||i(a,e(n.query)).length===0;if(v.some(e=>!e.needs&&!f(e)))return[];let p=a.getMutationType()?.getFields().placeOrder!==void 0,m=v.filter(e=>f(e)&&(p||e.needs!==`functions`)),h=m.filter(e=>e.tour===`shop`);if(!(await t(`{ product(by: { sku: "ZZ-14" }) { id } }`)).product)return[];let g=(await c(`todos`)).databases.some(e=>e.name===`todos`&&n(e));return r===`main`&&g?m:h}async function b(){let e={"content-type":`application/json`},i=JSON.stringify({query:`{ search: __type(name: "ProductSearch") { name } root: __type(name: "Mutation") { fields { name } } }`}),{data:n}=await(await a(`/graphql`,{database:l,method:`POST`,headers:e,body:i})).json(),r={search:!!n?.search,functions:!!n?.root?.fields.some(e=>e.name===`placeOrder`)};return v.filter(({needs:e})=>!e||r[e])}export{y as a,f as i,d as n,v as r,p as t};