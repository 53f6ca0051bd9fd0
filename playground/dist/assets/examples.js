import{a as e,it as t}from"./graphql.js";import{Bt as n,O as r,Yn as i,_n as a,j as o,k as s}from"./app.js";import{_t as c}from"./Query.js";var l=`updateProduct(by: { sku: "ZZ-14" }, increment: { stock: -1 })`,u={Ada:`ada@example.com`,Bob:`bob@example.com`},d=(e,t)=>`  ${e.toLowerCase()}: upsertUser(
    by: { email: "${u[e]}" }
    create: {
      email: "${u[e]}"
      todos: { create: [${t.map(e=>`\n        { text: "${e}" }`).join(``)}
      ] }
    }
  ) { created }`,f=[{id:`relation`,tour:`shop`,name:`A relation`,text:`One query follows relations in any direction: here from orders to their customers, lines and products.`,query:`query LatestOrders {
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
`},{id:`users`,tour:`todos`,name:`Two users`,text:`The database todos has accounts and access rules. This mutation adds two users with their to-dos: the next step needs them.`,query:`mutation AddTwoUsers {
${d(`Ada`,[`Water the fern`,`Repot the ZZ plant`])}
${d(`Bob`,[`Order tulip bulbs`])}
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
`}];async function p(l,u){let d=c(u);if(!l||!d||!n.value?.clusterAdmin)return[];if(d===`todos`){let n=f.find(e=>e.id===`view`)?.query;return(e(l,t(n)).length===0?await s(`main`,{withSizes:!1}):[]).some(e=>e.name===`OrderLine`)?f:[]}let p=f.filter(e=>e.tour===`shop`);if(p.some(n=>e(l,t(n.query)).length>0)||!(await a(`{ product(by: { sku: "ZZ-14" }) { id } }`)).product)return[];let m=(await o()).some(e=>e.name===`todos`&&r(e));return i===`main`&&m?f:p}export{p as i,f as n,u as r,l as t};