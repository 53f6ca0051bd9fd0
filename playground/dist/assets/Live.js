import{Ft as e,It as t,Kn as n,L as r,Ot as i,St as a,Zn as o,_n as s,dr as c,gn as l,ht as u,jt as d,or as f,qn as p,yn as m}from"./app.js";import{$ as h,C as g,H as _,J as v,Q as y,R as b,Y as x,Z as S,at as C,d as w,o as T,u as E,w as D}from"./Query.js";import{s as O}from"./read.js";var k=(e,t)=>e.map(e=>`${t}${e}`).join(`
`),A=e=>`subscription {
  ${e.plural}(first: 50${e.orders.includes(`id`)?`, orderBy: [{ id: DESC }]`:``}) {
    nodes {
${k(u(e),`      `)}
    }
  }
}
`,j=({fields:e},t)=>e.filter(e=>e.kind===`reference`).map(({name:e,type:n})=>`${e} { ${[`id`,O(t.find(e=>e.name===n))].join(` `).trim()} }`),M=(e,t)=>e.changes&&`subscription {
  ${e.changes.field} {
    kind
    id
    changedFields
    changedLinks
    commit { version time }
    ${e.changes.record} { ...Fields }
    previous { ...Fields }
  }
}

fragment Fields on ${e.name} {
${k([...u(e),...j(e,t)],`  `)}
}
`,N=f(`live.operation`),P=n(void 0),F=n(``);function I(){let n=i.value.find(e=>e.name===F.value)??i.value[0];return d.value?a(_,{}):e.value?n?a(L,{collection:n}):a(b,{}):a(`p`,{class:`pad muted`,children:t.value||`Loading`})}function L({collection:t}){let n=x(),[r,s]=o(P.value?`Messages`:`Operation`),[l,u]=o(()=>sessionStorage.getItem(N)??M(t,i.value)??A(t)),d=e=>{if(!n.current)return;e&&y(n.current,e);let{doc:t,selection:r}=n.current.state;R(t.toString(),r.main.head)&&s(`Messages`)};B(d),p(()=>{n.current&&e.value&&D(n.current,e.value)},[e.value]);let f=(e,t)=>{s(`Operation`),setTimeout(()=>n.current&&h(n.current,S(n.current,e,t)))},m=a(c,{children:[a(z,{collection:t,text:l,start:d}),a(`div`,{class:`grow`,children:a(v,{label:`Subscription`,doc:l,language:g({schema:e.value}),onChange:e=>{u(e),sessionStorage.setItem(N,e)},view:n})})]}),_=P.value?a(T,{feed:P.value,onPlace:f}):a(`div`,{class:`empty`,children:[a(`h2`,{children:`No subscription yet`}),a(`p`,{children:`Start one, then change a record on the Data page or from your app. It keeps running while other pages are open.`})]}),b=[{name:`Operation`,width:innerWidth<1280?400:460,content:m},{name:`Messages`,content:_}];return a(`div`,{class:`page`,children:[a(`h1`,{class:`unseen`,children:`Live`}),a(C,{id:`live`,panes:b,shown:r,onShow:s})]})}function R(e,t){let{kind:n,name:i}=w(e,t);return n===`subscription`?(P.value?.stop(),P.value=new E({query:e,operationName:i}),P.value.start(),!0):(r(`This page runs subscriptions. Begin the operation with "subscription", or run it on the Query page.`),!1)}function z({collection:e,text:t,start:n}){let r=M(e,i.value),o=e=>{let t=P.value?.latest.value&&!P.value.log.value;F.value=e.name,n(!t&&M(e,i.value)||A(e))};return a(`div`,{class:`bar wraps`,children:[a(`select`,{"aria-label":`Collection`,value:e.name,onChange:t=>o(i.value[t.currentTarget.selectedIndex]??e),children:i.value.map(e=>a(`option`,{children:e.name},e.name))}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===r,disabled:!r,title:r?void 0:`A change stream needs a rule that allows SUBSCRIBE.`,onClick:()=>n(r),children:`Changes`}),a(`button`,{type:`button`,class:`plain live-sample`,"aria-pressed":t===A(e),onClick:()=>n(A(e)),children:`Live query`}),a(`span`,{class:`grow`}),a(`button`,{type:`button`,class:`run`,onClick:()=>n(),children:[P.value?.isActive?`Restart`:`Start`,` `,a(`kbd`,{class:`optional`,children:m(l.run.key)})]})]})}function B(e){p(()=>{let t=t=>{if(!document.querySelector(`dialog[open]`)){if(s(t,l.run.key))e();else if(s(t,l.cancel.key))P.value?.stop();else return;t.preventDefault(),t.stopPropagation()}};return addEventListener(`keydown`,t,!0),()=>removeEventListener(`keydown`,t,!0)},[])}export{I as default};